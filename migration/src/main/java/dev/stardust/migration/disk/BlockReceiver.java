package dev.stardust.migration.disk;

import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.migration.page.PageStreamTarget;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;

/** Applies the blocks of a page stream to the target's disks. Not thread-safe. */
public final class BlockReceiver implements PageStreamTarget {
    private final MachineDisk[] disks;

    /** By disk. Each revert syncs the disk, so they wait for the end of the round. */
    private final Map<Integer, BitSet> reverted = new HashMap<>();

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
            disks[disk].writeBlock(block, address);
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    @Override
    public void hole(int disk, long first, long count) {
        long offset = first * DeltaVolume.BLOCK_BYTES;
        try {
            disks[disk].zero(offset, Math.min(count * DeltaVolume.BLOCK_BYTES, disks[disk].sizeBytes() - offset));
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    @Override
    public void revert(int disk, long first, long count) {
        reverted.computeIfAbsent(disk, number -> new BitSet()).set((int) first, Math.toIntExact(first + count));
    }

    public void endRound() throws IOException {
        for (Map.Entry<Integer, BitSet> blocks : reverted.entrySet()) {
            disks[blocks.getKey()].transfer().revert(blocks.getValue());
        }
        reverted.clear();
    }
}
