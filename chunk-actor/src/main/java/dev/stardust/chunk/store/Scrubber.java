package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;

/**
 * One scrub of a chunk store: reads records from the disk and verifies their checksums and hashes. A damaged chunk is
 * durably quarantined and treated as missing, so that the next put of that chunk repairs it. Reads and writes continue
 * during the scrub.
 */
public final class Scrubber {
    private final ChunkStore store;
    private final ChunkIndex index;
    private final RecordLookup lookup;
    private final Pace pace;
    private final List<Damage> damages = new ArrayList<>();
    private long records;
    private long diskBytes;
    private long rawBytes;
    private boolean pastCache = true;

    Scrubber(ChunkStore store, ChunkIndex index, RecordLookup lookup, Pace pace) {
        this.store = store;
        this.index = index;
        this.lookup = lookup;
        this.pace = pace;
    }

    /** Receives the progress of a scrub. */
    @FunctionalInterface
    public interface Listener {
        /**
         * Called when a segment is checked and its damaged records are quarantined. A later scrub may resume after it.
         */
        void checked(int segment) throws IOException;
    }

    /**
     * Checks the segments in ascending order.
     *
     * @param first the number of the first segment to check; 0 for all
     */
    public ScrubReport scrubFrom(int first, Listener listener) throws IOException {
        store.sync();
        for (int number : store.segmentNumbers()) {
            if (number >= first) {
                lookup.quarantine(scrub(number));
                listener.checked(number);
            }
        }
        return report();
    }

    /** Checks one segment, which may be gone. */
    public ScrubReport scrubSegment(int number) throws IOException {
        store.sync();
        if (store.has(number)) {
            lookup.quarantine(scrub(number));
        }
        return report();
    }

    private ScrubReport report() {
        return new ScrubReport(records, diskBytes, rawBytes, pastCache, List.copyOf(damages));
    }

    /**
     * Checks a segment and returns its damaged records that are still indexed. The segment may be deleted concurrently.
     */
    private List<Damage> scrub(int segment) throws IOException {
        List<Damage> here = new ArrayList<>();
        SegmentIndex expected = store.records(segment);
        try (DiskReader disk = DiskReader.open(SegmentFile.path(store.directory(), segment))) {
            for (int i = 0; i < expected.count(); i++) {
                int offset = expected.offset(i);
                if (index.contains(expected.fingerprint(i), ChunkIndex.place(segment, offset))) {
                    long before = disk.diskBytes();
                    String wrong = check(disk, segment, offset, expected.fingerprint(i));
                    pace.took(disk.diskBytes() - before);
                    // A record that has moved to another tier meanwhile is not damaged.
                    if (wrong != null && index.contains(expected.fingerprint(i), ChunkIndex.place(segment, offset))) {
                        here.add(new Damage(segment, offset, expected.fingerprint(i), wrong));
                    }
                }
            }
            diskBytes += disk.diskBytes();
            pastCache &= disk.pastCache();
        } catch (NoSuchFileException e) {
            if (store.has(segment)) {
                throw e;
            }
        }
        damages.addAll(here);
        return here;
    }

    /** Returns a description of the record's damage, or null if it is intact. */
    String check(DiskReader disk, int segment, int offset, long fingerprint) throws IOException {
        records++;
        ByteBuffer bytes = disk.read(offset, SegmentFormat.MAX_RECORD_BYTES);
        if (bytes.remaining() < SegmentFormat.RECORD_HEADER_BYTES) {
            return "the segment file ends before the record";
        }
        SegmentFormat.Header h = SegmentFormat.recordHeader(bytes);
        if (h == null) {
            return "the record's header is damaged";
        }
        ChunkId id = h.id();
        if (ChunkIndex.fingerprint(id) != fingerprint) {
            return "the record holds another chunk, " + id;
        }
        if (bytes.remaining() < SegmentFormat.RECORD_HEADER_BYTES + h.storedLength()) {
            return "the segment file ends inside the record";
        }
        rawBytes += h.rawLength();
        if (SegmentFormat.crc(bytes, SegmentFormat.RECORD_HEADER_BYTES, h.storedLength()) != h.crc()) {
            return "the record's checksum is wrong";
        }
        for (int i = SegmentFormat.RECORD_HEADER_BYTES + h.storedLength(); i < h.recordBytes(); i++) {
            if (i < bytes.limit() && bytes.get(i) != 0) {
                return "the record's padding is not zero";
            }
        }
        ByteBuffer stored = bytes.slice(SegmentFormat.RECORD_HEADER_BYTES, h.storedLength());
        try {
            ChunkCodec.verify(RecordReader.local().decode(h, stored, store.keys(), segment));
            return null;
        } catch (CorruptChunkException e) {
            return e.getMessage();
        }
    }
}
