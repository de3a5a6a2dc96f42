package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;

/**
 * A collection in steps, for a store whose chunks other hosts name too. What is put or asked for from its beginning on stays. A later one
 * takes its place.
 */
public final class Marking {
    private final ChunkStore store;
    private final ChunkIndex index;
    private final SegmentLedger ledger;
    private final Writers writers;
    private volatile long epoch;

    Marking(ChunkStore store, ChunkIndex index, SegmentLedger ledger, Writers writers) {
        this.store = store;
        this.index = index;
        this.ledger = ledger;
        this.writers = writers;
        writers.nextEpoch(index::nextEpoch);
        epoch = writers.epoch();
    }

    /** Writers that have begun by now count as earlier ones. */
    public void hold() throws IOException {
        epoch = store.alone(() -> {
            requireLatest();
            writers.nextEpoch(() -> {});
            return writers.epoch();
        });
    }

    private void requireLatest() throws IOException {
        if (writers.epoch() != epoch) {
            throw new IOException("another collection has begun meanwhile");
        }
    }

    /** Whether all earlier writers have ended. */
    public boolean isSettled() {
        return !writers.anyEarlier();
    }

    /** Keeps a chunk. */
    public void keep(ChunkId id) {
        index.touchAll(ChunkIndex.fingerprint(id));
    }

    /** Gives the space of all others back, in their places. */
    public SweepReport free() throws IOException {
        return store.alone(() -> {
            requireLatest();
            if (!isSettled()) {
                throw new IOException("writers of before it are still at work");
            }
            store.pins().forEach(this::keep);
            return new Puncher(store, index, ledger).punch();
        });
    }
}
