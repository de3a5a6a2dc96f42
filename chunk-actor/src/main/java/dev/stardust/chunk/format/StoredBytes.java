package dev.stardust.chunk.format;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.volume.ManifestVolume;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** Reads ranges of a stored disk into the heap. Not thread safe. */
final class StoredBytes {
    private static final int WINDOW_BYTES = 1 << 16;

    private final NativeBuffer window = new NativeBuffer(WINDOW_BYTES);
    private final byte[] piece = new byte[WINDOW_BYTES];
    private final ManifestVolume volume;

    StoredBytes(Manifest disk, ChunkReader chunks) {
        volume = ManifestVolume.of(disk, chunks);
    }

    /** Returns a little-endian buffer. */
    ByteBuffer read(long offset, int length) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream(length);
        copy(offset, length, bytes);
        return ByteBuffer.wrap(bytes.toByteArray()).order(ByteOrder.LITTLE_ENDIAN);
    }

    void copy(long offset, long length, OutputStream to) throws IOException {
        for (long done = 0; done < length; done += WINDOW_BYTES) {
            int n = (int) Math.min(WINDOW_BYTES, length - done);
            volume.read(offset + done, window.address(), n);
            NativeBuffer.copy(window.address(), piece, 0, n);
            to.write(piece, 0, n);
        }
    }
}
