package dev.stardust.vm.image;

import dev.stardust.chunk.file.BulkInputStream;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.apache.commons.compress.compressors.lz4.BlockLZ4CompressorInputStream;

/**
 * Decompresses the lz4 legacy frame format, which the kernel build uses and libraries do not support. After the magic
 * number, each block has a 4-byte little-endian length followed by lz4 data.
 */
final class Lz4Blocks extends BulkInputStream {
    static final int MAGIC = 0x184c_2102;

    /** The worst-case compressed size of an 8 MiB block, the largest that the format allows. */
    private static final int MAX_BLOCK_BYTES = (8 << 20) + (8 << 20) / 255 + 16;

    private final ByteBuffer frame;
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
        return new BlockLZ4CompressorInputStream(new ByteArrayInputStream(packed));
    }
}
