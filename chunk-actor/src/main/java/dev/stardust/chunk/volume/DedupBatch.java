package dev.stardust.chunk.volume;

import java.util.List;

/**
 * The part of a disk that one deduplication pass converts into chunks.
 *
 * @param id identifies the batch when it is committed
 * @param ground the disk's lowest layer
 * @param top the disk's highest layer
 * @param generation the generation of the overlay to write
 * @param regions the numbers of the regions to convert; empty if a pass is not worthwhile
 */
public record DedupBatch(long id, int ground, int top, int generation, List<Integer> regions) {
    /** The unit in which a disk's writes are aged and selected. */
    static final int REGION_BYTES = 1 << 20;

    static final int REGION_BLOCKS = REGION_BYTES / DeltaFormat.BLOCK_BYTES;

    /** Returns the overlay that this batch produces. */
    public OverlayFiles overlay(DiskLayers disk) {
        return new OverlayFiles(disk.delta(), ground, generation);
    }

    /** Returns the members of {@code blocks} that lie in the batch's regions. */
    DirtyBlocks within(DirtyBlocks blocks) {
        DirtyBlocks selected = blocks(blocks.size());
        selected.retainAll(blocks);
        return selected;
    }

    /** Returns all blocks of the batch's regions, for a disk with this many blocks. */
    DirtyBlocks blocks(long count) {
        DirtyBlocks selected = new DirtyBlocks(count);
        regions.forEach(region -> selected.addRange((long) region * REGION_BLOCKS, (region + 1L) * REGION_BLOCKS));
        return selected;
    }
}
