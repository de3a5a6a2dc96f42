package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;

/**
 * Reports which parts of a worker's disk are still chunks of its image. Written data counts as private even after it
 * was deduplicated, because the progress of deduplication depends on other VMs. Thread safe.
 */
public final class DiskOrigin {
    /** Bounds the work for one part. */
    private static final int MAX_RUN_BYTES = 16 << 20;

    /**
     * A chunk of the image, or a range between chunks.
     *
     * @param chunk {@link ChunkId#ZERO} unless it is a chunk without writes
     */
    public record Part(long offset, int length, boolean written, ChunkId chunk) {
        public long end() {
            return offset + length;
        }
    }

    private final Volume volume;

    /** @param volume a volume that reads an {@link ExtentMap}, or a {@link MachineDisk} on such a volume */
    public DiskOrigin(Volume volume) {
        this.volume = volume;
    }

    /** Returns the chunks below the disk's writes. A snapshot replaces them. */
    public ExtentMap map() {
        Volume image = volume instanceof MachineDisk disk ? disk.chunks().image() : volume;
        return (ExtentMap) ((ExtentVolume) image).extents();
    }

    /** Returns the part that contains a byte of the disk. */
    public Part describe(long offset) {
        // The lock keeps the map and the layers consistent during a rebase.
        synchronized (volume) {
            ExtentMap map = map();
            int i = map.firstEndingAfter(offset);
            long start = i < map.count() ? map.offset(i) : map.sizeBytes();
            if (start > offset) {
                return describeGap(offset, Math.min(MAX_RUN_BYTES, start - offset));
            }
            return writtenRun(start, map.length(i)) == -map.length(i)
                    ? new Part(start, map.length(i), false, map.id(i))
                    : new Part(start, map.length(i), true, ChunkId.ZERO);
        }
    }

    private Part describeGap(long offset, long length) {
        long run = writtenRun(offset, length);
        if (run < 0) {
            return new Part(offset, (int) -run, false, ChunkId.ZERO);
        }
        // Joins the runs of all layers, whose boundaries would show how far deduplication has come.
        long written = 0;
        while (run > 0) {
            written += run;
            run = written < length ? writtenRun(offset + written, length - written) : 0;
        }
        return new Part(offset, (int) written, true, ChunkId.ZERO);
    }

    /** Returns how many bytes from {@code offset} one layer has, or the negated number that no layer has. */
    private long writtenRun(long offset, long length) {
        if (!(volume instanceof MachineDisk disk)) {
            return -length;
        }
        long run = disk.firstLayer().run(offset, length);
        for (DeltaVolume layer : disk.deltas()) {
            run = run > 0 ? run : layer.run(offset, -run);
        }
        return run > 0 ? run : disk.chunks().run(offset, -run);
    }
}
