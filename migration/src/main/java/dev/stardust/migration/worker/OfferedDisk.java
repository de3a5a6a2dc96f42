package dev.stardust.migration.worker;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.chunk.volume.DiskChunks;
import dev.stardust.vm.platform.RunsIn;

/**
 * The {@link DiskChunks} that the source's worker offers for a writable disk.
 *
 * @param optionalOverlay whether the target may start without the overlay. A worker of 0.4 would then also send all blocks
 *     that the disk's snapshots hold.
 */
@RunsIn(BOTH)
public record OfferedDisk(String ground, String overlay, boolean optionalOverlay) {
    public DiskChunks chunks() {
        return new DiskChunks(ground, overlay);
    }
}
