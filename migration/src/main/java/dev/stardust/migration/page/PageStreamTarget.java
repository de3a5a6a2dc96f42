package dev.stardust.migration.page;

/** Receives the disk blocks that a {@link PageApplier} decodes from a migration stream. */
@FunctionalInterface
public interface PageStreamTarget {
    /**
     * Stores one 4 KiB block of a disk.
     *
     * @param disk the index of the disk, as passed to the applier
     * @param block the block number on that disk
     * @param address the native address of the data, valid only during the call
     */
    void block(int disk, long block, long address);

    /** Makes blocks of a disk zero. */
    default void hole(int disk, long first, long count) {
        throw new PageFrameException("the source sent a hole of disk " + disk + ", which the target does not accept");
    }

    /** Makes blocks of a disk read as in its chunks, by the end of the round. */
    default void revert(int disk, long first, long count) {
        throw new PageFrameException("the source reverted blocks of disk " + disk + ", which the target did not offer");
    }
}
