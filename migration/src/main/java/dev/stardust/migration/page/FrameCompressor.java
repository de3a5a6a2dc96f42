package dev.stardust.migration.page;

import com.github.luben.zstd.Zstd;
import com.github.luben.zstd.ZstdCompressCtx;
import org.agrona.DirectBuffer;

/** Compresses the data of one page frame at a time with zstd, and holds the result. Not thread-safe. */
final class FrameCompressor {
    private final PageFrameFlyweight plain;
    private final PageFrameFlyweight compressed;

    private PageFrameFlyweight result;
    private int plainLength;
    private int length;

    FrameCompressor(int maxFrameBytes) {
        plain = new PageFrameFlyweight(maxFrameBytes);
        compressed = new PageFrameFlyweight((int) Zstd.compressBound(maxFrameBytes));
    }

    static ZstdCompressCtx newContext() {
        return new ZstdCompressCtx().setLevel(1);
    }

    /** Copies an uncompressed frame of pages. */
    void load(DirectBuffer frame, int offset, int bytes) {
        plain.buffer().putBytes(0, frame, offset, bytes);
        plainLength = bytes;
        result = plain;
        length = bytes;
    }

    /** Compresses the loaded frame. It stays as it is if it would shrink by less than a sixteenth. */
    void compress(ZstdCompressCtx zstd) {
        int entries = plain.entries();
        int offset = plain.dataOffset(entries);
        int raw = plain.dataLength();
        int data = zstd.compressDirectByteBuffer(
                compressed.bytes(), offset, compressed.bytes().capacity() - offset, plain.bytes(), offset, raw);
        if (data >= raw - raw / 16) {
            return;
        }
        compressed.buffer().putBytes(0, plain.buffer(), 0, offset);
        result = compressed;
        length = compressed.seal(
                plain.type(), plain.flags() | PageFrameFlyweight.FLAG_ZSTD, plain.sequence(), entries, data, raw);
    }

    int plainLength() {
        return plainLength;
    }

    int length() {
        return length;
    }

    void sendTo(FrameSink sink) {
        sink.accept(result.buffer(), 0, length);
    }
}
