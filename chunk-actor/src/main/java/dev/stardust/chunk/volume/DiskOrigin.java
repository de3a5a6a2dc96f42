package dev.stardust.chunk.volume;

import dev.stardust.hypervisor.virtio.blk.DiskExtent;
import dev.stardust.hypervisor.virtio.blk.DiskExtent.Kind;

/**
 * Reports which parts of a worker's disk are still chunks of its image. Written data counts as private even after it
 * was deduplicated, because the progress of deduplication depends on other VMs. Thread safe.
 *
 * <p>Internal: not part of the supported API.
 */
public final class DiskOrigin {
    /** Bounds the work for one extent. */
    private static final int MAX_RUN_BYTES = 16 << 20;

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

    /** Returns the extent that contains a byte of the disk. */
    public DiskExtent describe(long offset) {
        // The lock keeps the map and the layers consistent during a rebase.
        synchronized (volume) {
            ExtentMap map = map();
            int i = map.firstEndingAfter(offset);
            long start = i < map.count() ? map.offset(i) : map.sizeBytes();
            if (start > offset) {
                return describeGap(offset, Math.min(MAX_RUN_BYTES, start - offset));
            }
            return writtenRun(start, map.length(i)) == -map.length(i)
                    ? new DiskExtent(
                            Kind.SHARED, start, map.length(i), map.id(i).hex())
                    : DiskExtent.withoutHash(Kind.PRIVATE, start, map.length(i));
        }
    }

    private DiskExtent describeGap(long offset, long length) {
        long run = writtenRun(offset, length);
        if (run < 0) {
            return DiskExtent.withoutHash(Kind.HOLE, offset, (int) -run);
        }
        // Joins the runs of all layers, whose boundaries would show how far deduplication has come.
        long written = 0;
        while (run > 0) {
            written += run;
            run = written < length ? writtenRun(offset + written, length - written) : 0;
        }
        return DiskExtent.withoutHash(Kind.PRIVATE, offset, (int) written);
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
