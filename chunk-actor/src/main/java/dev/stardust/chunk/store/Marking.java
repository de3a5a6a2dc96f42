package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;

/**
 * A stepwise mark-and-sweep garbage collection, for a store whose chunks other hosts also reference. Chunks that are
 * written or looked up after it starts are kept. Starting another collection supersedes this one.
 */
public final class Marking {
    private final ChunkStore store;
    private final ChunkIndex index;
    private final SegmentLedger ledger;
    private final Writers writers;
    private final long startEpoch;
    private volatile long epoch;

    Marking(ChunkStore store, ChunkIndex index, SegmentLedger ledger, Writers writers) {
        this.store = store;
        this.index = index;
        this.ledger = ledger;
        this.writers = writers;
        writers.nextEpoch(index::nextEpoch);
        epoch = writers.epoch();
        startEpoch = epoch;
    }

    /** Makes {@link #isSettled} also wait for the writers that have started up to now. */
    public void hold() throws IOException {
        epoch = store.collector().exclusively(() -> {
            requireLatest();
            writers.nextEpoch(() -> {});
            return writers.epoch();
        });
    }

    private void requireLatest() throws IOException {
        if (writers.epoch() != epoch) {
            throw new IOException("this garbage collection was superseded by a newer one");
        }
    }

    /** Returns whether all earlier writers have finished. */
    public boolean isSettled() {
        return !writers.anyEarlier();
    }

    /** Marks a chunk as live. */
    public void keep(ChunkId id) {
        index.touchAll(ChunkIndex.fingerprint(id));
    }

    /** Frees all unmarked chunks by punching holes, without moving any chunk. */
    public SweepReport free() throws IOException {
        return store.collector().exclusively(() -> {
            requireLatest();
            if (!isSettled()) {
                throw new IOException(
                        "cannot free chunks yet: writes that started before the garbage collection are still in"
                                + " progress");
            }
            store.pins().forEach(this::keep);
            SweepReport report = new HolePuncher(store, index, ledger).punch();
            writers.collected(startEpoch);
            return report;
        });
    }
}
