package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.chunk.StoredChunk;
import java.io.IOException;
import java.nio.ByteBuffer;

/** Reads chunk records from segment files into reusable buffers. Each thread has its own instance. */
final class RecordReader {
    private static final ThreadLocal<RecordReader> LOCAL = ThreadLocal.withInitial(RecordReader::new);

    private final NativeBuffer header = new NativeBuffer(SegmentFormat.RECORD_HEADER_BYTES);
    private final NativeBuffer payload = new NativeBuffer(SegmentFormat.MAX_RECORD_BYTES);

    private NativeBuffer decrypted;

    private RecordReader() {}

    /** This thread's reader. */
    static RecordReader local() {
        return LOCAL.get();
    }

    /** Returns the header of the record at {@code offset}, or null if there is no valid one. */
    SegmentFormat.Header header(NativeFile file, long offset) throws IOException {
        if (offset < SegmentFormat.HEADER_BYTES || offset % SegmentFormat.ALIGNMENT != 0) {
            return null;
        }
        long n = file.readUpTo(offset, header.address(), SegmentFormat.RECORD_HEADER_BYTES);
        return n < SegmentFormat.RECORD_HEADER_BYTES ? null : SegmentFormat.recordHeader(header.buffer());
    }

    /** Returns the stored bytes of a record, which are valid until this thread's next read. */
    ByteBuffer payload(NativeFile file, long offset, SegmentFormat.Header h) throws IOException {
        int length = h.storedLength();
        long n = file.readUpTo(offset + SegmentFormat.RECORD_HEADER_BYTES, payload.address(), length);
        if (n < length || SegmentFormat.crc(payload.buffer(), 0, length) != h.crc()) {
            throw new CorruptChunkException(
                    "chunk " + h.id() + " is damaged in " + file.path() + " at offset " + offset);
        }
        return payload.buffer().duplicate().limit(length);
    }

    /** Converts the stored bytes of a record to its chunk, which is valid until this thread's next read. */
    StoredChunk decode(SegmentFormat.Header h, ByteBuffer stored, SegmentKeys keys, int segment) throws IOException {
        if (!h.encrypted()) {
            return new StoredChunk(h.id(), h.rawLength(), h.compressed(), stored);
        }
        if (decrypted == null) {
            decrypted = new NativeBuffer(SegmentFormat.MAX_RECORD_BYTES);
        }
        ByteBuffer plain = decrypted.buffer().duplicate().clear();
        if (!keys.of(segment).decrypt(stored, plain)) {
            throw new CorruptChunkException("cannot decrypt chunk " + h.id() + " in segment " + segment);
        }
        return new StoredChunk(h.id(), h.rawLength(), h.compressed(), plain.flip());
    }

    /** Reads the record at {@code offset}, and fails unless it holds chunk {@code expected}. */
    StoredChunk chunk(NativeFile file, long offset, ChunkId expected, SegmentKeys keys, int segment)
            throws IOException {
        SegmentFormat.Header h = header(file, offset);
        if (h == null || !h.id().equals(expected)) {
            throw new CorruptChunkException(file.path() + " has " + (h == null ? "no valid record" : "chunk " + h.id())
                    + " at offset " + offset + ", where chunk " + expected + " should be");
        }
        return decode(h, payload(file, offset, h), keys, segment);
    }
}
