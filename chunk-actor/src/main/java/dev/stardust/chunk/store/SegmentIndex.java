package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.BitSet;
import java.util.UUID;

/**
 * The index file of a segment, which lets the chunk store open without scanning its segments. It is written when a
 * segment is full and when the store is closed. It is only a cache: a missing, damaged or mismatched index is rebuilt
 * by a scan. Little-endian, except for the UUID.
 *
 * <pre>
 *   0  magic "SDSEGIDX"                      entry, 12 bytes, in the order of the records
 *   8  version, 1                             0  fingerprint: bytes 8..15 of the chunk id, as a big-endian number
 *  12  segment number                         8  offset of the record / 8
 *  16  store UUID, 16 bytes
 *  32  bytes of the segment
 *  40  raw bytes of all chunks
 *  48  stored bytes of all chunks
 *  56  number of entries n
 *  60  bytes that hold no record
 *  64  n entries
 *      CRC32C of all that is before it
 * </pre>
 */
final class SegmentIndex {
    private static final long MAGIC = 0x5844494745534453L;
    private static final int VERSION = 1;
    private static final int HEADER_BYTES = 64;
    private static final int ENTRY_BYTES = 12;
    private static final int FIRST_ENTRIES = 1024;

    /** A segment's records take at least 64 bytes each. */
    static final int MAX_BYTES = HEADER_BYTES + (ChunkStore.SEGMENT_BYTES / 64) * ENTRY_BYTES + Integer.BYTES;

    private long[] fingerprints = new long[FIRST_ENTRIES];
    private int[] units = new int[FIRST_ENTRIES];
    private int count;
    private long end = SegmentFormat.HEADER_BYTES;
    private long rawBytes;
    private long storedBytes;
    private int damagedBytes;

    /** Receives each entry. */
    @FunctionalInterface
    interface Visitor {
        void entry(long fingerprint, int offset);
    }

    static Path path(Path directory, int segment) {
        return SegmentDirectory.of(segment).path(directory).resolve("%08d.idx".formatted(segment));
    }

    /** Adds a record, which must follow all earlier ones. */
    void add(SegmentFormat.Header h, int offset) {
        if (count == units.length) {
            int room = Math.max(FIRST_ENTRIES, 2 * count);
            fingerprints = Arrays.copyOf(fingerprints, room);
            units = Arrays.copyOf(units, room);
        }
        fingerprints[count] = ChunkIndex.fingerprint(h.id());
        units[count] = offset / SegmentFormat.ALIGNMENT;
        count++;
        damagedBytes += (int) (offset - end);
        end = (long) offset + h.recordBytes();
        rawBytes += h.rawLength();
        storedBytes += h.storedLength();
    }

    /** Returns an independent copy. */
    SegmentIndex copy() {
        SegmentIndex copy = new SegmentIndex();
        copy.fingerprints = Arrays.copyOf(fingerprints, count);
        copy.units = Arrays.copyOf(units, count);
        copy.count = count;
        copy.end = end;
        copy.rawBytes = rawBytes;
        copy.storedBytes = storedBytes;
        copy.damagedBytes = damagedBytes;
        return copy;
    }

    /** Returns an index of the first {@code n} records, given the total sizes of the others. */
    SegmentIndex first(int n, long othersRawBytes, long othersStoredBytes) {
        SegmentIndex first = copy();
        first.end = offset(n);
        first.count = n;
        first.rawBytes -= othersRawBytes;
        first.storedBytes -= othersStoredBytes;
        return first;
    }

    /** Returns an index without the records in {@code gone}, given their total sizes. */
    SegmentIndex without(BitSet gone, long goneRawBytes, long goneStoredBytes) {
        SegmentIndex rest = copy();
        rest.count = 0;
        for (int i = gone.nextClearBit(0); i < count; i = gone.nextClearBit(i + 1)) {
            rest.fingerprints[rest.count] = fingerprints[i];
            rest.units[rest.count++] = units[i];
        }
        rest.rawBytes -= goneRawBytes;
        rest.storedBytes -= goneStoredBytes;
        return rest;
    }

    int count() {
        return count;
    }

    /** Returns the end offset of the last record, or of the segment after {@link #endAt}. */
    long end() {
        return end;
    }

    long rawBytes() {
        return rawBytes;
    }

    long storedBytes() {
        return storedBytes;
    }

    /** Sets the segment's length. Bytes after the last record count as damaged. */
    void endAt(long segmentBytes) {
        damagedBytes += (int) (segmentBytes - end);
        end = segmentBytes;
    }

    /** Returns the number of bytes that belong to no valid record. */
    int damagedBytes() {
        return damagedBytes;
    }

    long fingerprint(int i) {
        return fingerprints[i];
    }

    /** Returns the number of the record at an offset; negative if there is none. */
    int find(int offset) {
        return Arrays.binarySearch(units, 0, count, offset / SegmentFormat.ALIGNMENT);
    }

    /** Where a record starts. */
    int offset(int i) {
        return units[i] * SegmentFormat.ALIGNMENT;
    }

    /** Returns a record's size, including any gap before the next record. */
    long recordBytes(int i) {
        return (i + 1 < count ? offset(i + 1) : end) - offset(i);
    }

    void forEach(Visitor visitor) {
        for (int i = 0; i < count; i++) {
            visitor.entry(fingerprints[i], offset(i));
        }
    }

    /** Writes the index file next to its segment, atomically. */
    void write(Path directory, int segment, UUID store) throws IOException {
        int bytes = HEADER_BYTES + count * ENTRY_BYTES;
        ByteBuffer b = new NativeBuffer(bytes + Integer.BYTES).buffer();
        b.putLong(0, MAGIC);
        b.putInt(8, VERSION);
        b.putInt(12, segment);
        b.putLong(16, Long.reverseBytes(store.getMostSignificantBits()));
        b.putLong(24, Long.reverseBytes(store.getLeastSignificantBits()));
        b.putLong(32, end);
        b.putLong(40, rawBytes);
        b.putLong(48, storedBytes);
        b.putInt(56, count);
        b.putInt(60, damagedBytes);
        for (int i = 0; i < count; i++) {
            b.putLong(HEADER_BYTES + i * ENTRY_BYTES, fingerprints[i]);
            b.putInt(HEADER_BYTES + i * ENTRY_BYTES + 8, units[i]);
        }
        b.putInt(bytes, SegmentFormat.crc(b, 0, bytes));
        AtomicFile.write(path(directory, segment), b);
    }

    /** Estimates a segment's record count from the size of its index file; 0 if there is no such file. */
    static int expected(Path directory, int segment) throws IOException {
        Path path = path(directory, segment);
        if (!Files.exists(path)) {
            return 0;
        }
        long entries = Math.min(Files.size(path), MAX_BYTES) - HEADER_BYTES - Integer.BYTES;
        return (int) Math.max(0, entries / ENTRY_BYTES);
    }

    /** Reads a segment's index file. Returns null if it is missing, damaged or does not match the segment. */
    static SegmentIndex read(Path directory, int segment, UUID store, long segmentBytes) throws IOException {
        Path path = path(directory, segment);
        if (!Files.exists(path)) {
            return null;
        }
        try (NativeFile file = NativeFile.openRead(path)) {
            long size = file.size();
            if (size < HEADER_BYTES + Integer.BYTES || size > MAX_BYTES) {
                return null;
            }
            try (NativeBuffer memory = new NativeBuffer((int) size)) {
                file.read(0, memory.address(), size);
                return parse(memory.buffer(), segment, store, segmentBytes);
            }
        }
    }

    /** Returns null if the index is damaged or does not match the segment. */
    static SegmentIndex parse(ByteBuffer b, int segment, UUID store, long segmentBytes) {
        int bytes = b.capacity() - Integer.BYTES;
        int count = b.getInt(56);
        boolean fits = b.getLong(0) == MAGIC
                && b.getInt(8) == VERSION
                && b.getInt(12) == segment
                && b.getLong(16) == Long.reverseBytes(store.getMostSignificantBits())
                && b.getLong(24) == Long.reverseBytes(store.getLeastSignificantBits())
                && b.getLong(32) == segmentBytes
                && count >= 0
                && bytes == HEADER_BYTES + (long) count * ENTRY_BYTES
                && b.getInt(bytes) == SegmentFormat.crc(b, 0, bytes);
        if (!fits) {
            return null;
        }
        SegmentIndex index = new SegmentIndex();
        index.end = b.getLong(32);
        index.rawBytes = b.getLong(40);
        index.storedBytes = b.getLong(48);
        index.damagedBytes = b.getInt(60);
        index.count = count;
        index.fingerprints = new long[count];
        index.units = new int[count];
        for (int i = 0; i < count; i++) {
            index.fingerprints[i] = b.getLong(HEADER_BYTES + i * ENTRY_BYTES);
            index.units[i] = b.getInt(HEADER_BYTES + i * ENTRY_BYTES + 8);
        }
        return index;
    }
}
