package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.util.List;

/** The operations with which a disk is copied to a host that has its {@link DiskChunks}. Thread safe. */
public final class DiskTransfer {
    private static final int BLOCK_BYTES = DeltaFormat.BLOCK_BYTES;
    private static final int COPIED_BLOCKS = 64;
    private static final RetryPolicy FETCH_WAIT = RetryPolicy.FAST.withinSeconds(60);

    private final MachineDisk disk;
    private final Object maintenanceLock;

    DiskTransfer(MachineDisk disk, Object maintenanceLock) {
        this.disk = disk;
        this.maintenanceLock = maintenanceLock;
    }

    public DiskChunks chunks() {
        synchronized (disk) {
            return new DiskChunks(
                    new DiskOrigin(disk).map().manifest().hex(),
                    disk.chunks().overlayRoot().map(ChunkId::hex).orElse(null));
        }
    }

    /**
     * Returns the blocks in which this disk may differ from a copy without deltas.
     *
     * @param copy what {@link #chunks} has returned for this disk, with or without the overlay; null if the copy has
     *     only the original manifest
     */
    public DirtyBlocks blocksBeyond(DiskChunks copy) {
        synchronized (maintenanceLock) {
            if (chunks().equals(copy)) {
                return deltaBlocks();
            }
            if (chunks().withoutOverlay().equals(copy)) {
                return disk.unsealedBlocks();
            }
            return disk.writtenBlocks();
        }
    }

    /** Counts the blocks that may differ from the disk's original manifest, without holes. */
    public long countWrittenData() throws IOException {
        return DiskDeduplication.withData(disk, disk.writtenBlocks()).count();
    }

    /** Counts the given blocks that are not holes. */
    public long countData(DirtyBlocks blocks) throws IOException {
        return DiskDeduplication.withData(disk, blocks).count();
    }

    /** Returns the blocks that hide the disk's chunks. */
    public DirtyBlocks deltaBlocks() {
        return disk.deltaBlocks();
    }

    /** Returns how many of these blocks, from the first on, are holes. */
    public int holes(long first, int count) throws IOException {
        long offset = first * BLOCK_BYTES;
        long run = disk.extent(offset, Math.min((long) count * BLOCK_BYTES, disk.sizeBytes() - offset));
        return (int) Math.max(0, -run / BLOCK_BYTES);
    }

    /** Reads blocks, and waits up to a minute for a chunk that the node has to fetch. Bytes beyond the end are zero. */
    public void read(long first, int count, long address) throws IOException {
        int length = (int) Math.min((long) count * BLOCK_BYTES, disk.sizeBytes() - first * BLOCK_BYTES);
        NativeBuffer.zero(address + length, (long) count * BLOCK_BYTES - length);
        FETCH_WAIT.call(ChunksAwaitedException.class::isInstance, () -> {
            synchronized (disk) {
                disk.requireOpen();
                disk.read(first * BLOCK_BYTES, address, length);
            }
            return null;
        });
    }

    /** Writes blocks to a delta that is at least as large. Blocks of zeros take no space there. */
    void copy(DirtyBlocks blocks, DeltaVolume target) throws IOException {
        try (NativeBuffer run = new NativeBuffer(COPIED_BLOCKS * BLOCK_BYTES)) {
            for (long b = blocks.next(0); b < blocks.size(); b = blocks.next(b)) {
                int count = (int) (blocks.runEnd(b, b + COPIED_BLOCKS) - b);
                read(b, count, run.address());
                for (int from = 0, to = 1; from < count; from = to++) {
                    boolean zero = NativeBuffer.isZero(run.address() + (long) from * BLOCK_BYTES, BLOCK_BYTES);
                    while (to < count
                            && NativeBuffer.isZero(run.address() + (long) to * BLOCK_BYTES, BLOCK_BYTES) == zero) {
                        to++;
                    }
                    long offset = (b + from) * BLOCK_BYTES;
                    int length = (int) Math.min((long) (to - from) * BLOCK_BYTES, target.sizeBytes() - offset);
                    if (zero) {
                        target.zero(offset, length);
                    } else {
                        target.write(offset, run.address() + (long) from * BLOCK_BYTES, length);
                    }
                }
                b += count;
            }
        }
    }

    /** Removes blocks from the deltas, so that they read as in the chunks again. */
    public void revert(DirtyBlocks blocks) throws IOException {
        List<DeltaVolume.BlockRange> ranges = blocks.ranges(0, blocks.size());
        synchronized (disk) {
            for (DeltaVolume layer : disk.deltas()) {
                layer.discardBlocks(ranges);
            }
        }
    }
}
