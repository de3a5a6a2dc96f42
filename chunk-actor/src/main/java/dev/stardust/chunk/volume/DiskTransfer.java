package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.util.BitSet;
import java.util.List;

/**
 * The operations with which a disk is copied to a host that has its {@link DiskChunks}. Thread safe.
 *
 * <p>Internal: not part of the supported API.
 */
public final class DiskTransfer {
    private static final int BLOCK_BYTES = DeltaFormat.BLOCK_BYTES;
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
     * @param copy what {@link #chunks} has returned for this disk; null if the copy has only the original manifest
     */
    public BitSet blocksBeyond(DiskChunks copy) {
        synchronized (maintenanceLock) {
            if (chunks().equals(copy)) {
                return deltaBlocks();
            }
            return toBitSet(written());
        }
    }

    /** Counts the blocks that may differ from the disk's original manifest, without holes. */
    public long countWrittenData() throws IOException {
        return DiskDeduplication.withData(disk, written()).count();
    }

    /** Counts the given blocks that are not holes. */
    public long countData(BitSet blocks) throws IOException {
        return DiskDeduplication.withData(disk, fromBitSet(blocks)).count();
    }

    private DirtyBlocks fromBitSet(BitSet blocks) {
        DirtyBlocks same = new DirtyBlocks(DeltaFormat.blocks(disk.sizeBytes()));
        for (int first = blocks.nextSetBit(0); first >= 0; ) {
            int end = blocks.nextClearBit(first);
            same.addRange(first, end);
            first = blocks.nextSetBit(end);
        }
        return same;
    }

    private DirtyBlocks written() {
        DirtyBlocks written = new DirtyBlocks(DeltaFormat.blocks(disk.sizeBytes()));
        disk.forEachWritten(written::add);
        return written;
    }

    private static BitSet toBitSet(DirtyBlocks blocks) {
        if (blocks.next(Integer.MAX_VALUE) < blocks.size()) {
            throw new IllegalStateException("cannot move a disk that has data beyond its first 8 TiB");
        }
        return BitSet.valueOf(blocks.words());
    }

    /** Returns the blocks that hide the disk's chunks. */
    public BitSet deltaBlocks() {
        return toBitSet(disk.deltaBlocks());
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

    /** Removes blocks from the deltas, so that they read as in the chunks again. */
    public void revert(BitSet blocks) throws IOException {
        DirtyBlocks reverted = fromBitSet(blocks);
        List<DeltaVolume.BlockRange> ranges = reverted.ranges(0, reverted.size());
        synchronized (disk) {
            for (DeltaVolume layer : disk.deltas()) {
                layer.discardBlocks(ranges);
            }
        }
    }
}
