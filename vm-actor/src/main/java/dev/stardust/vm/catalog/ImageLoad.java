package dev.stardust.vm.catalog;

import java.util.Collections;
import java.util.Set;

/**
 * A published image that VMs may use while its disk is still being downloaded, under the cluster state key {@code
 * image-loads/DISK}. DISK is the id of the disk's manifest.
 *
 * <p>Internal: not part of the supported API.
 *
 * @param address the image's URL, including the hash of its published manifest
 * @param host the id of the host that started the download
 */
public record ImageLoad(String address, String host) {
    /** Returns the host that must download the image now. */
    public String owner(Set<String> living) {
        return living.isEmpty() || living.contains(host) ? host : Collections.min(living);
    }
}
