package dev.stardust.migration.disk;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.migration.page.PageStreamTarget;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;

/** Applies the blocks of a page stream to the target's disks, at the latest by the end of the round. Not thread-safe. */
public final class BlockReceiver implements PageStreamTarget {
    private static final int RUN_BLOCKS = 64;
    /** The host starts to write its page cache back after this many blocks, so that the sync after the round is short. */
    private static final int WRITEBACK_BLOCKS = 4096;

    private final MachineDisk[] disks;

    /** Consecutive blocks that are not written yet. One long write costs far less than many short ones. */
    private final NativeBuffer run = new NativeBuffer(RUN_BLOCKS * DeltaVolume.BLOCK_BYTES);

    private int runDisk;
    private long runStart;
    private int runBlocks;
    private int unwrittenBlocks;

    /** By disk. Each revert syncs the disk, so they wait for the end of the round. */
    private final Map<Integer, DirtyBlocks> reverted = new HashMap<>();

    /** Creates a receiver. A disk that accepts no blocks is null. */
    public BlockReceiver(MachineDisk... disks) {
        this.disks = disks.clone();
    }

    /** Returns the number of blocks that each disk accepts. */
    public long[] sizes() {
        return Arrays.stream(disks)
                .mapToLong(disk ->
                        disk == null ? 0 : (disk.sizeBytes() + DeltaVolume.BLOCK_BYTES - 1) / DeltaVolume.BLOCK_BYTES)
                .toArray();
    }

    @Override
    public void block(int disk, long block, long address) {
        try {
            boolean plain = (block + 1) * DeltaVolume.BLOCK_BYTES <= disks[disk].sizeBytes()
                    && !NativeBuffer.isZero(address, DeltaVolume.BLOCK_BYTES);
            if (!plain || disk != runDisk || block != runStart + runBlocks || runBlocks == RUN_BLOCKS) {
                writeRun();
                runDisk = disk;
                runStart = block;
            }
            if (plain) {
                NativeBuffer.copy(
                        address, run.address() + (long) runBlocks++ * DeltaVolume.BLOCK_BYTES, DeltaVolume.BLOCK_BYTES);
            } else {
                disks[disk].writeBlock(block, address);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    private void writeRun() throws IOException {
        if (runBlocks > 0) {
            disks[runDisk].write(
                    runStart * DeltaVolume.BLOCK_BYTES, run.address(), runBlocks * DeltaVolume.BLOCK_BYTES);
            unwrittenBlocks += runBlocks;
            runBlocks = 0;
        }
        if (unwrittenBlocks >= WRITEBACK_BLOCKS) {
            unwrittenBlocks = 0;
            disks[runDisk].startWriteback();
        }
    }

    @Override
    public void hole(int disk, long first, long count) {
        long offset = first * DeltaVolume.BLOCK_BYTES;
        try {
            writeRun();
            disks[disk].zero(offset, Math.min(count * DeltaVolume.BLOCK_BYTES, disks[disk].sizeBytes() - offset));
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    @Override
    public void revert(int disk, long first, long count) {
        reverted.computeIfAbsent(disk, number -> new DirtyBlocks(sizes()[number]))
                .addRange(first, first + count);
    }

    public void endRound() throws IOException {
        writeRun();
        for (Map.Entry<Integer, DirtyBlocks> blocks : reverted.entrySet()) {
            disks[blocks.getKey()].transfer().revert(blocks.getValue());
        }
        reverted.clear();
    }
}
