package dev.stardust.vm.worker.mirror;

import java.io.IOException;
import java.util.BitSet;

/**
 * The regions in which one copy may differ from another. Two copies differ only in regions that are dirty in at least
 * one of them, also after a crash. Not thread-safe.
 */
public final class DirtyRegions {
    /** A sequential writer marks this many regions with one sync. */
    private static final int AHEAD = 8;

    private final MirrorDisk disk;
    private BitSet dirty;

    /** The regions that were marked since the checkpoint; null without a checkpoint. */
    private BitSet recent;

    /** Where the last write has ended. */
    private long end = -1;

    public DirtyRegions(MirrorDisk disk) throws IOException {
        this.disk = disk;
        dirty = disk.loadDirty();
    }

    public BitSet regions() {
        return (BitSet) dirty.clone();
    }

    /** Durably marks a range. Call it before the range is written. */
    public void mark(long offset, long length) throws IOException {
        RegionLayout layout = disk.layout();
        int first = layout.regionOf(offset);
        int limit = layout.regions(offset + length);
        if (dirty.nextClearBit(first) < limit) {
            BitSet next = regions();
            next.set(first, offset == end ? Math.min(limit + AHEAD, layout.regions(disk.sizeBytes())) : limit);
            store(next);
        }
        if (recent != null) {
            recent.set(first, limit);
        }
        end = offset + length;
    }

    /** Durably marks regions. */
    public void mark(BitSet more) throws IOException {
        BitSet next = regions();
        next.or(more);
        if (!next.equals(dirty)) {
            store(next);
        }
        if (recent != null) {
            recent.or(more);
        }
    }

    private void store(BitSet next) throws IOException {
        disk.storeDirty(next);
        dirty = next;
    }

    /** Notes the point in the stream of writes that {@link #clean} refers to. */
    public void checkpoint() {
        recent = new BitSet();
    }

    /** Clears the regions without a write since the checkpoint. Every copy must have synced up to the checkpoint. */
    public void clean() throws IOException {
        BitSet left = recent;
        recent = null;
        if (left != null && !left.equals(dirty)) {
            dirty = left; // First, because a store that fails may still have cleared bits.
            disk.storeDirty(left);
        }
    }
}
