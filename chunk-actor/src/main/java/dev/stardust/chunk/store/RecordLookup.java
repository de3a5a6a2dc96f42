package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;

/** Finds and reads the records of a store's chunks, and quarantines damaged ones. The caller keeps the segments open. */
final class RecordLookup {
    private final ChunkIndex index;
    private final SegmentLog segments;
    private final Quarantine quarantine;
    private final TierReads reads;
    private volatile Consumer<ChunkId> readListener = id -> {};

    RecordLookup(ChunkIndex index, SegmentLog segments, Quarantine quarantine, TierReads reads) {
        this.index = index;
        this.segments = segments;
        this.quarantine = quarantine;
        this.reads = reads;
    }

    void onRead(Consumer<ChunkId> listener) {
        readListener = listener;
    }

    /**
     * Returns a chunk's record, or null. A record with a damaged header is treated as missing, so that a put repairs
     * it.
     */
    Hit find(ChunkId id) throws IOException {
        for (int nth = 0; ; nth++) {
            long place = index.find(id, nth);
            if (place == 0) {
                return null;
            }
            SegmentFile segment = segments.file(ChunkIndex.segment(place));
            int offset = ChunkIndex.offset(place);
            SegmentFormat.Header h = RecordReader.local().header(segment.file(), offset);
            if (h != null && h.id().equals(id)) {
                return new Hit(place, segment, offset, h);
            }
        }
    }

    /** Returns whether the chunk is stored, and protects it from a running garbage collection. */
    boolean touchIfPresent(ChunkId id) throws IOException {
        Hit hit = find(id);
        return hit != null && index.touch(ChunkIndex.fingerprint(id), hit.place);
    }

    /** Converts a chunk that was read. */
    @FunctionalInterface
    interface Use<T> {
        T of(StoredChunk chunk) throws CorruptChunkException;
    }

    /** Reads a chunk. A damaged chunk is quarantined, so that a later put can store a good copy. */
    <T> T readOrQuarantine(Hit hit, Use<T> use) throws IOException {
        try {
            return use.of(hit.read(segments.keys()));
        } catch (CorruptChunkException e) {
            quarantine(hit.segment.number(), hit.offset, ChunkIndex.fingerprint(hit.header.id()));
            throw e;
        }
    }

    /** Like {@link #readOrQuarantine}, and counts as a use of the chunk. */
    <T> T use(Hit hit, Use<T> use) throws IOException {
        long startNs = System.nanoTime();
        T result = readOrQuarantine(hit, use);
        reads.record(SegmentDirectory.of(hit.segment.number()).level(), 1, System.nanoTime() - startNs);
        readListener.accept(hit.header.id());
        return result;
    }

    void quarantine(int segment, int offset, long fingerprint) throws IOException {
        quarantine.add(segment, offset);
        index.remove(fingerprint, ChunkIndex.place(segment, offset));
    }

    record Hit(long place, SegmentFile segment, int offset, SegmentFormat.Header header) {
        StoredChunk read(SegmentKeys keys) throws IOException {
            RecordReader reader = RecordReader.local();
            return reader.decode(header, reader.payload(segment.file(), offset, header), keys, segment.number());
        }
    }

    void quarantine(List<Damage> damages) throws IOException {
        for (Damage damage : damages) {
            quarantine(damage.segment(), damage.offset(), damage.fingerprint());
        }
    }
}
