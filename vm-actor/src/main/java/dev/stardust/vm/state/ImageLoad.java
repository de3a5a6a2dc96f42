package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * A published image that VMs may use while its disk is still being downloaded, under the cluster state key {@code
 * image-loads/DISK}. DISK is the id of the disk's manifest.
 *
 * @param address the image's URL, including the hash of its published manifest
 * @param host the id of the host that started the download
 */
public record ImageLoad(String address, String host) {
    /** Returns the host that must download the image now. */
    public String owner(Set<String> living) {
        return living.isEmpty() || living.contains(host) ? host : Collections.min(living);
    }

    /** Removes this entry, unless a pull has written it again since {@code seen}. The result is whether it did. */
    public Change<Boolean> removal(ClusterState state, String disk, Compare seen) {
        boolean current = state.find(Kind.IMAGE_LOADS, disk).equals(Optional.of(this))
                && state.unchanged(Kind.IMAGE_LOADS, disk).equals(seen);
        return new Change<>(List.of(seen), current ? List.of(Kind.IMAGE_LOADS.delete(disk)) : List.of(), current);
    }
}
