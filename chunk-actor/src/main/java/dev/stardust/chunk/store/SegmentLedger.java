package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.IntPredicate;

/** Serializes all changes to a chunk store's segments, and tracks their total size and how many appends are synced. */
final class SegmentLedger {
    private final ChunkIndex index;
    private final Quarantine quarantine;
    private final SegmentLog segments;
    private final GroupSync groupSync = new GroupSync(this::syncActive);

    private long appended;
    private long rawBytes;

    /** The stored bytes of each segment. */
    private final Map<Integer, Long> storedBytes = new HashMap<>();

    SegmentLedger(Path dir, int segmentBytes, FileOpener opener, ChunkIndex index, Quarantine quarantine)
            throws IOException {
        this.index = index;
        this.quarantine = quarantine;
        segments = SegmentLog.open(dir, segmentBytes, opener, new Loader());
        quarantine.retain(number -> segments.file(number) != null);
    }

    /** Fills the index. */
    private final class Loader implements SegmentLog.Visitor {
        @Override
        public void expect(long records) {
            index.reserve(index.size() + records);
        }

        @Override
        public void segment(int number, SegmentIndex found) {
            found.forEach((fingerprint, offset) -> {
                if (!quarantine.contains(number, offset)) {
                    index.add(fingerprint, ChunkIndex.place(number, offset));
                }
            });
            rawBytes += found.rawBytes();
            storedBytes.put(number, found.storedBytes());
        }
    }

    /** Tests whether a chunk is already stored. */
    @FunctionalInterface
    interface Known {
        boolean has(ChunkId id) throws IOException;
    }

    SegmentLog segments() {
        return segments;
    }

    /** Appends a chunk and returns its record's size, or 0 if another thread appended it first. */
    synchronized int append(StoredChunk chunk, Known known) throws IOException {
        groupSync.check();
        if (known.has(chunk.id())) {
            return 0;
        }
        SegmentLog.Appended at = appendLocked(segments.home(), chunk);
        index.add(ChunkIndex.fingerprint(chunk.id()), at.place());
        return at.recordBytes();
    }

    synchronized int copyRecord(SegmentFile from, int offset, long place) throws IOException {
        groupSync.check();
        SegmentFormat.Header h = RecordReader.local().header(from.file(), offset);
        if (h == null) {
            throw new CorruptChunkException("no valid chunk record at offset " + offset);
        }
        SegmentLog.Appended at = appendLocked(
                segments.home(),
                RecordReader.local().chunk(from.file(), offset, h.id(), segments.keys(), from.number()));
        index.move(ChunkIndex.fingerprint(h.id()), place, at.place());
        return at.recordBytes();
    }

    /** Appends a second copy of a chunk without indexing it, and returns its place. */
    synchronized long appendCopy(SegmentDirectory directory, StoredChunk chunk) throws IOException {
        groupSync.check();
        return appendLocked(directory, chunk).place();
    }

    synchronized void encryptWith(DataKey key) throws IOException {
        segments.encryptWith(key);
    }

    /** Returns the stored bytes of the segments with matching numbers. */
    synchronized long storedBytes(IntPredicate segment) {
        return storedBytes.entrySet().stream()
                .filter(each -> segment.test(each.getKey()))
                .mapToLong(Map.Entry::getValue)
                .sum();
    }

    private SegmentLog.Appended appendLocked(SegmentDirectory directory, StoredChunk chunk) throws IOException {
        if (segments.isEncrypted()) {
            var unused = segments.keys().dataKey(); // A missing key is not a failed disk.
        }
        SegmentLog.Appended at;
        try {
            at = segments.append(directory, chunk);
        } catch (DiskFullException e) {
            throw e;
        } catch (IOException e) {
            if (directory == segments.home()) {
                groupSync.fail(e);
            }
            throw e;
        }
        rawBytes += chunk.rawLength();
        storedBytes.merge(ChunkIndex.segment(at.place()), (long) at.storedBytes(), Long::sum);
        appended++;
        return at;
    }

    synchronized SegmentIndex records(int number) throws IOException {
        return segments.records(number);
    }

    /** Starts a new segment unless nothing was written to the active one. */
    synchronized void roll(SegmentDirectory directory) throws IOException {
        groupSync.check();
        SegmentFile active = segments.active(directory);
        if (active != null && active.end() > SegmentFormat.HEADER_BYTES) {
            segments.roll(directory);
        }
    }

    /** See {@link ChunkStore#truncateGarbageTail}. The caller must exclude readers. */
    synchronized long truncateGarbageTail() throws IOException {
        groupSync.check();
        SegmentFile active = segments.active(segments.home());
        if (active == null || quarantine.containsAnyOf(active.number())) {
            return 0;
        }
        SegmentIndex records = segments.records(active.number());
        int keep = records.count();
        long raw = 0;
        long stored = 0;
        while (keep > 0) {
            int offset = records.offset(keep - 1);
            SegmentFormat.Header h = RecordReader.local().header(active.file(), offset);
            long place = ChunkIndex.place(active.number(), offset);
            if (h == null || !index.removeUntouched(records.fingerprint(keep - 1), place)) {
                break;
            }
            raw += h.rawLength();
            stored += h.storedLength();
            keep--;
        }
        if (keep == records.count()) {
            return 0;
        }
        SegmentIndex kept = records.first(keep, raw, stored);
        segments.cut(kept);
        rawBytes -= raw;
        storedBytes.merge(active.number(), -stored, Long::sum);
        return records.end() - kept.end();
    }

    /** Deletes a segment. The caller must exclude readers. */
    synchronized void remove(int number, SegmentIndex records) throws IOException {
        segments.remove(number);
        quarantine.retain(other -> other != number);
        rawBytes -= records.rawBytes();
        storedBytes.remove(number);
    }

    synchronized boolean isActive(int number) {
        return segments.isActive(number);
    }

    /** Removes records from a segment's index and from the totals, and returns the remaining ones. */
    synchronized SegmentIndex dropRecords(int number, BitSet gone, long goneRawBytes, long goneStoredBytes)
            throws IOException {
        SegmentIndex rest = records(number).without(gone, goneRawBytes, goneStoredBytes);
        segments.setRecords(number, rest);
        rawBytes -= goneRawBytes;
        storedBytes.merge(number, -goneStoredBytes, Long::sum);
        return rest;
    }

    /** Writes a full segment's index if {@link #dropRecords} could not, because the disk was full. */
    synchronized void ensureIndex(int number, SegmentIndex rest) throws IOException {
        if (records(number).count() != rest.count()) {
            segments.setRecords(number, rest);
        }
    }

    synchronized StoreStats stats() {
        return new StoreStats(
                index.size(),
                rawBytes,
                storedBytes(number -> true),
                segments.count(),
                segments.damagedBytes(),
                index.bytes());
    }

    /** Makes all earlier appends durable, without blocking new ones. */
    void sync() throws IOException {
        long target;
        synchronized (this) {
            target = appended;
        }
        groupSync.upTo(target);
    }

    /** Syncs one segment. The kernel reports a failure only once, so it is recorded for the writers of new chunks. */
    void syncSegment(int number) throws IOException {
        try {
            segments.file(number).sync();
        } catch (IOException e) {
            if (SegmentDirectory.of(number) == segments.home()) {
                groupSync.fail(e);
            }
            throw e;
        }
    }

    /** Returns the id of a record's chunk, or empty if the record is damaged or gone. */
    Optional<ChunkId> idAt(int segment, int offset) throws IOException {
        SegmentFile file = segments.file(segment);
        return Optional.ofNullable(file == null ? null : RecordReader.local().header(file.file(), offset))
                .map(SegmentFormat.Header::id);
    }

    long syncs() {
        return groupSync.syncs();
    }

    /** Syncs the active segment and returns the number of appends that are now durable. */
    long syncActive() throws IOException {
        SegmentFile segment;
        long reached;
        synchronized (this) {
            segment = segments.active(segments.home());
            reached = appended;
        }
        if (segment != null) {
            segment.sync();
        }
        return reached;
    }

    List<ChunkId> chunksIn(int segment) throws IOException {
        SegmentIndex records = records(segment);
        List<ChunkId> ids = new ArrayList<>();
        for (int i = 0; i < records.count(); i++) {
            idAt(segment, records.offset(i)).ifPresent(ids::add);
        }
        return ids;
    }
}
