package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;

/** The chunks below a disk's deltas: its overlay ({@link OverlayFiles}), and its image wherever the overlay has a gap. */
final class OverlaidVolume extends ReadOnlyVolume {
    /** Limits how long a scan blocks the readers. */
    private static final int SCAN_BLOCKS = 1 << 16;

    private volatile Volume image;

    /** Shared by reads, and held exclusively to replace the overlay. Acquire it before the lock on this. */
    private final ReadWriteLock reads = new ReentrantReadWriteLock();

    /** Null until writes have been deduplicated. */
    private ExtentMap map;

    private Volume overlay;

    OverlaidVolume(Volume image) {
        this.image = image;
    }

    /** Replaces the overlay, and takes ownership of {@code chunks}. */
    void overlay(ExtentMap extents, Volume chunks) throws IOException {
        Volume previous;
        reads.writeLock().lock();
        try {
            synchronized (this) {
                previous = overlay;
                map = extents;
                overlay = chunks;
            }
        } finally {
            reads.writeLock().unlock();
        }
        if (previous != null) {
            previous.close();
        }
    }

    /** Replaces the image by one that has more zeros at its end, and takes ownership of it. Returns the former one. */
    Volume grow(Volume larger) {
        reads.writeLock().lock();
        try {
            synchronized (this) {
                Volume former = image;
                image = larger;
                return former;
            }
        } finally {
            reads.writeLock().unlock();
        }
    }

    Volume image() {
        return image;
    }

    synchronized Optional<ChunkId> overlayRoot() {
        return Optional.ofNullable(map).map(ExtentMap::manifest);
    }

    synchronized int overlayExtents() {
        return map == null ? 0 : map.count();
    }

    /** Reads the whole map, without blocking the disk's readers. */
    DirtyBlocks overlayBlocks() {
        ExtentMap now;
        synchronized (this) {
            now = map;
        }
        long limit = DeltaFormat.blocks(sizeBytes());
        return now == null ? new DirtyBlocks(limit) : blocks(now).resized(limit);
    }

    /** Returns those of the blocks that the overlay has. */
    DirtyBlocks overlayBlocksAmong(DirtyBlocks blocks) {
        DirtyBlocks found = new DirtyBlocks(blocks.size());
        for (long b = blocks.next(0); b < blocks.size(); b = blocks.next(b)) {
            long at = b * DeltaFormat.BLOCK_BYTES;
            b = blocks.runEnd(b, b + SCAN_BLOCKS);
            for (long end = Math.min(b * DeltaFormat.BLOCK_BYTES, sizeBytes()); at < end; ) {
                long run = run(at, end - at);
                if (run > 0) {
                    found.addRange(at / DeltaFormat.BLOCK_BYTES, DeltaFormat.blocks(at + run));
                }
                at += Math.abs(run);
            }
        }
        return found;
    }

    /** Returns the blocks that a map's extents touch. An overlay covers all of these blocks completely. */
    static DirtyBlocks blocks(ExtentMap map) {
        DirtyBlocks blocks = new DirtyBlocks(DeltaFormat.blocks(map.sizeBytes()));
        for (int i = 0; i < map.count(); i++) {
            blocks.addRange(map.offset(i) / DeltaFormat.BLOCK_BYTES, DeltaFormat.blocks(map.offset(i) + map.length(i)));
        }
        return blocks;
    }

    @Override
    public long sizeBytes() {
        return image.sizeBytes();
    }

    @Override
    public void read(long offset, long address, int length) throws IOException {
        reads.readLock().lock();
        try {
            for (int done = 0; done < length; ) {
                int run = (int) run(offset + done, length - done);
                (run > 0 ? overlay : image).read(offset + done, address + done, Math.abs(run));
                done += Math.abs(run);
            }
        } finally {
            reads.readLock().unlock();
        }
    }

    @Override
    public synchronized long extent(long offset, long length) throws IOException {
        long run = run(offset, length);
        return run > 0 ? run : image.extent(offset, -run);
    }

    /** Returns how many bytes from {@code offset} the overlay has, or the negated length of its gap. */
    synchronized long run(long offset, long length) {
        if (map == null) {
            return -length;
        }
        int i = map.firstEndingAfter(offset);
        long end = offset;
        for (; i < map.count() && map.offset(i) <= end && end - offset < length; i++) {
            end = map.offset(i) + map.length(i);
        }
        if (end > offset) {
            return Math.min(length, end - offset);
        }
        return i == map.count() ? -length : -Math.min(length, map.offset(i) - offset);
    }

    @Override
    public void close() throws IOException {
        Volume last = image;
        try (last) {
            overlay(null, null);
        }
    }
}
