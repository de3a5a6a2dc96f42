package dev.stardust.chunk.manifest;

import java.io.IOException;

/** The content of a disk that is being imported. It is read once, in order, and holes are skipped. */
public interface DiskData extends AutoCloseable {
    /** Returns the source's name for messages. */
    String name();

    /** Returns the expected size in bytes for a progress bar, or 0 if it is not known in advance. */
    long expectedBytes();

    /**
     * Reads the next range that is not a hole.
     *
     * @param address the destination, with space for {@code capacity} bytes
     * @return the number of bytes read, or 0 at the end
     */
    int read(long address, int capacity) throws IOException;

    /** Returns the disk offset of the range that was read last. */
    long offset();

    /**
     * Returns the disk's size in bytes. Valid once everything is read.
     *
     * @throws IOException if the source changed while it was read
     */
    long sizeBytes() throws IOException;

    /** Returns the offsets at which a chunk must end, in ascending order. */
    default long[] boundaries() throws IOException {
        return new long[0];
    }

    @Override
    void close() throws IOException;
}
