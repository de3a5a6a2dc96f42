package dev.stardust.hypervisor.virtio.blk;

import java.io.IOException;

/**
 * The storage behind a virtio-blk device. This interface keeps the devices independent of the chunk store.
 *
 * <p>A virtio device or a {@link dev.stardust.hypervisor.nbd.NbdServer} calls it from several threads
 * at once. Addresses are native addresses in this process. The caller has validated them, and they stay mapped for the
 * whole call. Offsets and lengths are in bytes and lie within {@link #sizeBytes()}.
 */
public interface BlockBackend extends AutoCloseable {
    /**
     * Returns the disk size in bytes, a multiple of 512. The disk never shrinks. If it grows, the device must be
     * notified.
     */
    long sizeBytes();

    /**
     * Fills {@code [address, address + length)} with the disk's bytes from {@code offset}. This method and those below
     * may throw a {@link BackendWaitException}.
     */
    void read(long offset, long address, int length) throws IOException;

    /**
     * Stores {@code [address, address + length)} at {@code offset}. Durable only after {@link #flush()}.
     *
     * @throws BackendFullException if the host has no free space
     */
    void write(long offset, long address, int length) throws IOException;

    /** Zeroes a range. Durable only after {@link #flush()}. */
    void writeZeroes(long offset, long length) throws IOException;

    /**
     * Discards a range (TRIM). The range then reads as zeros, and its space is freed where possible. Durable only after
     * {@link #flush()}.
     */
    default void discard(long offset, long length) throws IOException {
        writeZeroes(offset, length);
    }

    /**
     * Returns the length of the extent at {@code offset}, up to {@code length} bytes. The result is negative if the
     * extent is known to be zeros without reading it, and positive if it may hold data. The next extent may be of the
     * same kind.
     *
     * @param length at least 1
     */
    default long extent(long offset, long length) throws IOException {
        return length;
    }

    /** Returns the disk's chunks, or null if it does not consist of chunks. */
    default DiskContent content() {
        return null;
    }

    /** Blocks until all earlier writes are on stable storage. */
    void flush() throws IOException;

    /** Flushes a disk whose guest has stopped. No guest waits for the result, so it need not wait for other hosts. */
    default void flushBeforeClose() throws IOException {
        flush();
    }

    @Override
    void close() throws IOException;
}
