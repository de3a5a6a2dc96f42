package dev.stardust.hypervisor.boot;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;

/** Random read access to an ISO image, independent of where it is stored. */
@FunctionalInterface
public interface ImageReader {
    /**
     * Fills the buffer.
     *
     * @param offset bytes from the image's start
     * @throws IOException if the bytes cannot be read or the image ends before
     */
    void read(long offset, ByteBuffer into) throws IOException;

    /** Returns a reader for a file. The caller must close the file. */
    static ImageReader of(FileChannel file) {
        return (offset, into) -> {
            long at = offset;
            while (into.hasRemaining()) {
                int count = file.read(into, at);
                if (count < 0) {
                    throw new EOFException("the file ends unexpectedly at byte " + at);
                }
                at += count;
            }
        };
    }
}
