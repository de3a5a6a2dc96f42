package dev.stardust.vm.machine;

import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Thrown when a VM's disk cannot be resized, that is, rebased onto the manifest in its spec. The disk keeps its size
 * and its data.
 */
public final class DiskResizeException extends IOException {
    private static final long serialVersionUID = 1L;

    private final List<String> manifests;

    /** @param manifests the manifest that each disk of the VM is on; the disks before the failed one may have grown */
    DiskResizeException(String vm, int disk, List<String> manifests, IOException cause) {
        super(
                "cannot resize disk " + disk + " of VM " + vm + ", which keeps its size and data: "
                        + cause.getMessage(),
                cause);
        this.manifests = List.copyOf(manifests);
    }

    /** Returns {@code wanted} with the disks that the host has. {@code previous} is the VM's spec before the change. */
    public ResolvedSpec actual(ResolvedSpec wanted, ResolvedSpec previous) {
        List<ResolvedSpec.Disk> disks = new ArrayList<>(wanted.disks());
        for (int i = 0; i < Math.min(disks.size(), manifests.size()); i++) {
            ResolvedSpec.Disk disk = disks.get(i);
            String manifest = manifests.get(i);
            if (!disk.manifest().equals(manifest)) {
                // The previous spec knows whether that manifest is a cached boot's, and which manifest it stands for.
                boolean known = i < previous.disks().size()
                        && previous.disks().get(i).manifest().equals(manifest);
                disks.set(i, known ? previous.disks().get(i) : disk.savedAs(manifest));
            }
        }
        return wanted.withSystem(disks, wanted.linux(), wanted.workload());
    }
}
