package dev.stardust.migration.disk;

import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.DiskTransfer;
import dev.stardust.hypervisor.memory.PageHasher;
import dev.stardust.migration.page.PageEncoder;
import java.io.IOException;

/**
 * Encodes the blocks of one disk. Not thread-safe.
 *
 * @param number the disk's number in the page frames
 * @param sendsHoles whether the target accepts a hole without its blocks
 */
public record BlockSender(DiskTransfer disk, int number, PageEncoder encoder, boolean sendsHoles) {
    /**
     * Sends the blocks that the target lacks or has with another content, and reverts its other blocks. After a
     * comparison, the round must end before another block of this disk is sent.
     *
     * @param target the hashes of the blocks in the target's delta, or {@link TargetBlocks#EMPTY}
     */
    public void send(DirtyBlocks blocks, TargetBlocks target) throws IOException {
        target.advance();
        try (BlockBatch batch = new BlockBatch(disk, blocks, sendsHoles)) {
            while (batch.next()) {
                revertBefore(batch.first(), target);
                if (batch.isHole()) {
                    while (target.block() < batch.first() + batch.count()) {
                        target.advance();
                    }
                    encoder.hole(number, batch.first(), batch.count());
                } else {
                    sendDifferent(batch, target);
                }
            }
        }
        revertBefore(TargetBlocks.NONE, target);
    }

    private void sendDifferent(BlockBatch batch, TargetBlocks target) {
        for (int i = 0; i < batch.count(); i++) {
            boolean listed = target.block() == batch.first() + i;
            if (listed && target.hashEquals(batch.hashes(), i * PageHasher.HASH_BYTES)) {
                encoder.skip();
            } else {
                encoder.block(number, batch.first() + i, batch.address(i));
            }
            if (listed) {
                target.advance();
            }
        }
    }

    private void revertBefore(long block, TargetBlocks target) {
        for (; target.block() < block; target.advance()) {
            encoder.revert(number, target.block());
        }
    }
}
