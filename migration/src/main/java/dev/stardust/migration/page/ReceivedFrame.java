package dev.stardust.migration.page;

import com.github.luben.zstd.ZstdDecompressCtx;
import com.github.luben.zstd.ZstdException;
import java.nio.ByteBuffer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import org.agrona.BufferUtil;
import org.agrona.DirectBuffer;

/** A private copy of one page frame, which cannot change between its validation and its use. Not thread-safe. */
final class ReceivedFrame implements AutoCloseable {
    final PageFrameFlyweight frame = new PageFrameFlyweight(PageFrameFlyweight.MAX_LENGTH);

    private final ByteBuffer inflated = ByteBuffer.allocateDirect(PageFrameFlyweight.MAX_DATA_LENGTH);
    private final ZstdDecompressCtx zstd = new ZstdDecompressCtx();

    /** Null unless another thread decompresses the frame. */
    private CompletableFuture<Void> inflating;

    /** Copies and checks a frame. */
    void load(DirectBuffer source, int offset, int length, long sequence) {
        if (length < 0 || length > PageFrameFlyweight.MAX_LENGTH) {
            throw new PageFrameException("invalid page frame length: " + length + " bytes");
        }
        inflating = null;
        source.getBytes(offset, frame.buffer(), 0, length);
        frame.check(length, sequence);
    }

    boolean isCompressed() {
        return (frame.flags() & PageFrameFlyweight.FLAG_ZSTD) != 0;
    }

    void inflateOn(Executor helpers) {
        inflating = CompletableFuture.runAsync(this::inflate, helpers);
    }

    /** Whether {@link #data} would wait for another thread. */
    boolean isBusy() {
        return inflating != null && !inflating.isDone();
    }

    /** Returns the address of the frame's uncompressed data. */
    long data() {
        if (!isCompressed()) {
            return frame.address() + frame.dataOffset(frame.entries());
        }
        if (inflating == null) {
            inflate();
        } else {
            try {
                inflating.join();
            } catch (CompletionException e) {
                throw e.getCause() instanceof PageFrameException invalid ? invalid : e;
            }
        }
        return BufferUtil.address(inflated);
    }

    private void inflate() {
        int length = frame.rawLength();
        int inflatedLength;
        try {
            inflatedLength = zstd.decompressDirectByteBuffer(
                    inflated, 0, length, frame.bytes(), frame.dataOffset(frame.entries()), frame.dataLength());
        } catch (ZstdException e) {
            throw new PageFrameException("page frame data is not valid zstd: " + e.getMessage());
        }
        if (inflatedLength != length) {
            throw new PageFrameException(
                    "page frame data decompresses to " + inflatedLength + " bytes instead of " + length);
        }
    }

    @Override
    public void close() {
        if (inflating != null) {
            inflating.exceptionally(failure -> null).join();
        }
        zstd.close();
    }
}
