package dev.stardust.vm.boot;

import dev.stardust.chunk.store.file.BulkInputStream;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import net.jpountz.lz4.LZ4Exception;
import net.jpountz.lz4.LZ4Factory;

/**
 * Decompresses the lz4 legacy frame format, which the kernel build uses and libraries do not support. After the magic
 * number, each block has a 4-byte little-endian length followed by lz4 data.
 */
final class Lz4Blocks extends BulkInputStream {
    static final int MAGIC = 0x184c_2102;

    /** The largest block that the format allows. */
    private static final int UNPACKED_BYTES = 8 << 20;

    /** The worst-case compressed size of such a block. */
    private static final int MAX_BLOCK_BYTES = UNPACKED_BYTES + UNPACKED_BYTES / 255 + 16;

    private final ByteBuffer frame;
    private final byte[] unpacked = new byte[UNPACKED_BYTES];
    private InputStream block = InputStream.nullInputStream();

    /** Decompresses {@code frame}. The caller has checked the magic number. */
    Lz4Blocks(ByteBuffer frame) {
        this.frame = frame.slice().order(ByteOrder.LITTLE_ENDIAN).position(Integer.BYTES);
    }

    @Override
    public int read(byte[] bytes, int offset, int length) throws IOException {
        int n = block.read(bytes, offset, length);
        while (n < 0 && frame.hasRemaining()) {
            block = next();
            n = block.read(bytes, offset, length);
        }
        return n;
    }

    private InputStream next() throws IOException {
        if (frame.remaining() < Integer.BYTES) {
            throw new IOException("the lz4 data ends inside a block length");
        }
        int length = frame.getInt();
        if (length < 1 || length > MAX_BLOCK_BYTES || length > frame.remaining()) {
            throw new IOException("invalid lz4 block of " + Integer.toUnsignedString(length) + " bytes, with "
                    + frame.remaining() + " bytes remaining");
        }
        byte[] packed = new byte[length];
        frame.get(packed);
        try {
            // Pure Java with bounds checks, because the kernel is untrusted.
            int bytes = LZ4Factory.safeInstance().safeDecompressor().decompress(packed, unpacked);
            return new ByteArrayInputStream(unpacked, 0, bytes);
        } catch (LZ4Exception | IndexOutOfBoundsException e) {
            throw new IOException("invalid lz4 block: " + e.getMessage(), e);
        }
    }
}
