package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.CorruptChunkException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.List;
import java.util.concurrent.locks.Lock;
import java.util.function.IntPredicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The compacting sweep phase of garbage collection. It deletes segments without live chunks. For a segment with enough
 * garbage, it first copies the live chunks to the active segment and syncs them. A crash may leave duplicates or
 * garbage, but loses no live chunk. Steps that need no free space also run on a full disk.
 */
final class Sweeper {
    private static final Logger LOG = LoggerFactory.getLogger(Sweeper.class);

    /**
     * The fraction of garbage from which a segment is compacted. Below it, copying costs too much for the space gained.
     */
    private static final double MIN_GARBAGE_RATIO = 0.25;

    private final ChunkStore store;
    private final ChunkIndex index;
    private final SegmentLedger ledger;
    private final SegmentLog segments;
    private final Lock layout;
    private final IntPredicate held;
    private final boolean dryRun;
    private long liveBytes;
    private long deadBytes;
    private long freedBytes;
    private int removedSegments;
    private long movedBytes;

    /**
     * Creates a sweeper for one collection.
     *
     * @param layout keeps callers from recording chunk locations
     * @param held tests whether a reader uses recorded locations in a segment, whose chunks then must not move;
     *     called while no new locations can be recorded
     */
    Sweeper(ChunkStore store, ChunkIndex index, SegmentLedger ledger, Lock layout, IntPredicate held, boolean dryRun) {
        this.store = store;
        this.index = index;
        this.ledger = ledger;
        this.segments = ledger.segments();
        this.layout = layout;
        this.held = held;
        this.dryRun = dryRun;
    }

    /** @throws DiskFullException if there is no space to copy live chunks and nothing else could be freed */
    SweepReport sweep() throws IOException {
        List<Integer> numbers = segments.numbers(); // Segments that are created after this point hold no garbage.
        DiskFullException full = null;
        if (!dryRun) {
            locked(this::cutTail);
            try {
                ledger.roll(segments.home()); // The active segment cannot be swept.
            } catch (DiskFullException e) {
                full = e;
            }
        }
        for (int number : numbers) {
            if (!dryRun && segments.isActive(number)) {
                continue;
            }
            if (Thread.interrupted()) {
                throw new InterruptedIOException(
                        "garbage collection was interrupted; the space freed so far stays free");
            }
            try {
                locked(() -> sweep(number));
            } catch (DiskFullException e) {
                full = e; // Continue: other segments may be deletable without copying.
            }
        }
        if (full != null && freedBytes == 0) {
            throw full;
        }
        return new SweepReport(liveBytes, deadBytes, freedBytes, removedSegments, movedBytes);
    }

    /** An action that runs while no chunk locations can be recorded. */
    private interface Work {
        void run() throws IOException;
    }

    private void locked(Work work) throws IOException {
        layout.lock();
        try {
            work.run();
        } finally {
            layout.unlock();
        }
    }

    private void cutTail() throws IOException {
        long cut = store.truncateGarbageTail();
        deadBytes += cut;
        freedBytes += cut;
    }

    private void sweep(int number) throws IOException {
        SegmentFile file = segments.file(number);
        SegmentIndex records = store.records(number);
        long live = 0;
        for (int i = 0; i < records.count(); i++) {
            if (index.isTouched(records.fingerprint(i), ChunkIndex.place(number, records.offset(i)))) {
                live += records.recordBytes(i);
            }
        }
        long dead = records.end() - SegmentFormat.HEADER_BYTES - live;
        liveBytes += live;
        deadBytes += dead;
        boolean worthIt = live == 0 || dead >= MIN_GARBAGE_RATIO * (live + dead);
        if (!worthIt || (live > 0 && held.test(number))) {
            return;
        }
        if (dryRun) {
            freedBytes += dead;
            return;
        }
        long moved = move(file, records);
        if (moved >= 0) {
            store.sync();
            store.removeSegment(number, records);
            removedSegments++;
            movedBytes += moved;
            freedBytes += records.end() - moved;
        }
    }

    /**
     * Removes untouched records from the index and copies the others. Returns the bytes copied, or -1 if a live record
     * is damaged.
     */
    private long move(SegmentFile file, SegmentIndex records) throws IOException {
        long moved = 0;
        boolean damaged = false;
        for (int i = 0; i < records.count(); i++) {
            long place = ChunkIndex.place(file.number(), records.offset(i));
            if (!index.removeUntouched(records.fingerprint(i), place)) {
                try {
                    moved += store.copyRecord(file, records.offset(i), place);
                } catch (CorruptChunkException e) {
                    LOG.warn(
                            "garbage collection cannot compact segment {}, because a chunk in it is damaged: {}",
                            file.file().path(),
                            e.getMessage());
                    damaged = true;
                }
            }
        }
        return damaged ? -1 : moved;
    }
}
