package dev.stardust.chunk.volume;

/**
 * The manifests below the deltas of a disk. Two disks with equal values differ only in the blocks of their deltas.
 *
 * @param ground the disk's original manifest, or that of its latest snapshot
 * @param overlay the manifest of its deduplicated writes; null if there are none
 */
public record DiskChunks(String ground, String overlay) {
    public DiskChunks withoutOverlay() {
        return new DiskChunks(ground, null);
    }
}
