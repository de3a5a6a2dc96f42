package dev.stardust.vm.worker.qemu;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;

/** A size-limited buffer for QEMU's migration stream. */
final class BoundedBuffer {
    private static final int PIECE_BYTES = 64 << 10;

    private final int maxBytes;
    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();

    BoundedBuffer(int maxBytes) {
        this.maxBytes = maxBytes;
    }

    /** Appends the first {@code length} bytes of an array. */
    void add(byte[] from, int length) throws IOException {
        if (length > maxBytes - bytes.size()) {
            throw new IOException("QEMU's device state exceeds the limit of " + maxBytes + " bytes");
        }
        bytes.write(from, 0, length);
    }

    /** Appends the rest of the stream. */
    void addAll(InputStream in) throws IOException {
        byte[] piece = new byte[PIECE_BYTES];
        int read = in.read(piece);
        while (read >= 0) {
            add(piece, read);
            read = in.read(piece);
        }
    }

    byte[] toArray() {
        return bytes.toByteArray();
    }
}
