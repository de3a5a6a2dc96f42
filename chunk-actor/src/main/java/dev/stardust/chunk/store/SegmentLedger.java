package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import java.io.IOException;
import java.nio.file.Path;

/** Serializes all changes to a chunk store's segments, and tracks their total size and how many appends are synced. */
final class SegmentLedger {
    private final ChunkIndex index;
    private final Quarantine quarantine;
    private final SegmentLog segments;
    private final GroupSync groupSync = new GroupSync(this::syncActive);

    private long appended;
    private long rawBytes;
    private long storedBytes;

    SegmentLedger(Path folder, int segmentBytes, FileOpener opener, ChunkIndex index, Quarantine quarantine)
            throws IOException {
        this.index = index;
        this.quarantine = quarantine;
        segments = SegmentLog.open(folder, segmentBytes, opener, new Loader());
    }

    /** Fills the index. */
    private final class Loader implements SegmentLog.Visitor {
        @Override
        public void expect(long records) {
            index.reserve(records);
        }

        @Override
        public void segment(int number, SegmentIndex found) {
            found.forEach((fingerprint, offset) -> {
                if (!quarantine.contains(number, offset)) {
                    index.add(fingerprint, ChunkIndex.place(number, offset));
                }
            });
            rawBytes += found.rawBytes();
            storedBytes += found.storedBytes();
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
        SegmentLog.Appended at = appendLocked(chunk);
        index.add(ChunkIndex.fingerprint(chunk.id()), at.place());
        return at.recordBytes();
    }

    synchronized int copyRecord(SegmentFile from, int offset, long place) throws IOException {
        groupSync.check();
        SegmentFormat.Header h = RecordReader.local().header(from.file(), offset);
        if (h == null) {
            throw new CorruptChunkException("no valid chunk record at offset " + offset);
        }
        SegmentLog.Appended at = appendLocked(RecordReader.local().chunk(from.file(), offset, h));
        index.move(ChunkIndex.fingerprint(h.id()), place, at.place());
        return at.recordBytes();
    }

    private SegmentLog.Appended appendLocked(StoredChunk chunk) throws IOException {
        SegmentLog.Appended at;
        try {
            at = segments.append(chunk);
        } catch (DiskFullException e) {
            throw e;
        } catch (IOException e) {
            groupSync.fail(e);
            throw e;
        }
        rawBytes += chunk.rawLength();
        storedBytes += chunk.bytes().remaining();
        appended++;
        return at;
    }

    synchronized SegmentIndex records(int number) throws IOException {
        return segments.records(number);
    }

    synchronized void roll() throws IOException {
        groupSync.check();
        segments.rollIfWritten();
    }

    /** See {@link ChunkStore#truncateGarbageTail}. The caller must exclude readers. */
    synchronized long truncateGarbageTail() throws IOException {
        groupSync.check();
        SegmentFile active = segments.active();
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
        storedBytes -= stored;
        return records.end() - kept.end();
    }

    /** Deletes a segment. The caller must exclude readers. */
    synchronized void remove(int number, SegmentIndex records) throws IOException {
        segments.remove(number);
        quarantine.forget(number);
        rawBytes -= records.rawBytes();
        storedBytes -= records.storedBytes();
    }

    synchronized boolean isActive(int number) {
        return segments.isActive(number);
    }

    /** Updates a full segment's index file and the totals after garbage collection has punched out records. */
    synchronized void recordsPunched(int number, SegmentIndex rest, long goneRawBytes, long goneStoredBytes)
            throws IOException {
        segments.file(number).writeIndex(rest);
        rawBytes -= goneRawBytes;
        storedBytes -= goneStoredBytes;
    }

    synchronized StoreStats stats() {
        return new StoreStats(
                index.size(), rawBytes, storedBytes, segments.count(), segments.damagedBytes(), index.bytes());
    }

    /** Makes all earlier appends durable, without blocking new ones. */
    void sync() throws IOException {
        long target;
        synchronized (this) {
            target = appended;
        }
        groupSync.upTo(target);
    }

    long syncs() {
        return groupSync.syncs();
    }

    /** Syncs the active segment and returns the number of appends that are now durable. */
    long syncActive() throws IOException {
        SegmentFile segment;
        long reached;
        synchronized (this) {
            segment = segments.active();
            reached = appended;
        }
        if (segment != null) {
            segment.sync();
        }
        return reached;
    }
}
