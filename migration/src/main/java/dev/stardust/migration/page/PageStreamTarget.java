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
}
