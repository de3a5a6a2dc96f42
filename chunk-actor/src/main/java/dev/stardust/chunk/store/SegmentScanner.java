package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.chunk.StoredChunk;
import java.io.IOException;
import java.nio.ByteBuffer;

/** Scans the chunk records of a segment file, skipping damaged regions. */
final class SegmentScanner {
    private static final int WINDOW_BYTES = 64 << 10;

    private final NativeFile file;
    private final long size;
    private final boolean verify;
    private final boolean encrypted;
    private final NativeBuffer window = new NativeBuffer(WINDOW_BYTES);
    /** @param verify whether the stored bytes are checked too, or the headers only */
    SegmentScanner(NativeFile file, long size, boolean verify, boolean encrypted) {
        this.encrypted = encrypted;
        this.file = file;
        this.size = size;
        this.verify = verify;
    }

    /** Receives each valid record. */
    @FunctionalInterface
    interface Visitor {
        void record(SegmentFormat.Header header, int offset);
    }

    /** Visits all valid records in order. */
    void scan(Visitor visitor) throws IOException {
        long at = SegmentFormat.HEADER_BYTES;
        while (at < size) {
            SegmentFormat.Header h = validRecord(at, false);
            if (h == null) {
                long next = nextRecord(at + SegmentFormat.ALIGNMENT);
                if (next < 0) {
                    return;
                }
                at = next;
            } else {
                visitor.record(h, (int) at);
                at += h.recordBytes();
            }
        }
    }

    private SegmentFormat.Header validRecord(long at, boolean content) throws IOException {
        RecordReader reader = RecordReader.local();
        SegmentFormat.Header h = reader.header(file, at);
        if (h == null || h.encrypted() != encrypted || at + h.recordBytes() > size) {
            return null;
        }
        if (verify || content) {
            try {
                ByteBuffer bytes = reader.payload(file, at, h);
                if (content && !encrypted) {
                    ChunkCodec.verify(new StoredChunk(h.id(), h.rawLength(), h.compressed(), bytes));
                }
            } catch (CorruptChunkException e) {
                return null;
            }
        }
        return h;
    }

    /**
     * Returns the next record after a damaged region, or -1. A guest could forge a record header inside a chunk's data,
     * so the candidate's content must hash to its id. A guest cannot choose the bytes of an encrypted segment, which is
     * therefore scanned without its key.
     */
    private long nextRecord(long from) throws IOException {
        for (long start = from; start < size; start += WINDOW_BYTES) {
            long n = file.readUpTo(start, window.address(), Math.min(WINDOW_BYTES, size - start));
            for (int i = 0; i + SegmentFormat.ALIGNMENT <= n; i += SegmentFormat.ALIGNMENT) {
                if (SegmentFormat.looksLikeRecord(window.buffer(), i) && validRecord(start + i, true) != null) {
                    return start + i;
                }
            }
        }
        return -1;
    }
}
