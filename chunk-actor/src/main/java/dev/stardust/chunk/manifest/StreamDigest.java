package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.InterruptedIOException;

/**
 * Computes an optional digest of the data that an import reads. The reader takes an empty buffer, fills it and submits
 * it, and may keep reading it until it takes the next one.
 */
interface StreamDigest extends AutoCloseable {
    NativeBuffer take() throws InterruptedIOException;

    void digest(NativeBuffer buffer, int length) throws InterruptedIOException;

    void digestZeros(long length) throws InterruptedIOException;

    /** Returns the digest of all submitted data in hex, or an empty string if digests are off. */
    String finish() throws InterruptedIOException;

    @Override
    void close();

    /** Returns an instance that only provides a buffer and computes no digest. */
    static StreamDigest none(int bufferBytes) {
        try (NativeBuffer buffer = new NativeBuffer(bufferBytes)) {
            return new StreamDigest() {
                @Override
                public NativeBuffer take() {
                    return buffer;
                }

                @Override
                public void digest(NativeBuffer filled, int length) {}

                @Override
                public void digestZeros(long length) {}

                @Override
                public String finish() {
                    return "";
                }

                @Override
                public void close() {}
            };
        }
    }
}
