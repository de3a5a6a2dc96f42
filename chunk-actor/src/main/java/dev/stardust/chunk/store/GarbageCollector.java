package dev.stardust.chunk.store;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.IntPredicate;

/**
 * The garbage collection of a {@link ChunkStore}. It runs one collection at a time, and coordinates it with writers and
 * with readers that record chunk locations. Thread safe.
 */
public final class GarbageCollector {
    private final ChunkStore store;
    private final ChunkIndex index;
    private final SegmentLedger ledger;
    private final Writers writers = new Writers();

    /** Callers that record chunk locations hold the read lock. Moving chunks takes the write lock. */
    private final ReentrantReadWriteLock layout = new ReentrantReadWriteLock();

    private final ReentrantLock collecting = new ReentrantLock();

    GarbageCollector(ChunkStore store, ChunkIndex index, SegmentLedger ledger) {
        this.store = store;
        this.index = index;
        this.ledger = ledger;
    }

    WriterLease lease() {
        long began = writers.begin();
        return new WriterLease(store, () -> writers.end(began));
    }

    /**
     * Runs garbage collection: frees the chunks that are neither referenced by the root nor pinned. It waits for
     * writers that already hold a lease, but reads and writes continue. It is safe to interrupt or crash at any point.
     *
     * @param root lists all chunks to keep; called once all earlier writers have finished
     * @param held tests whether a reader uses recorded {@link ChunkLocation}s in a segment ({@link #locating})
     * @param dryRun only report how much would be freed
     * @throws IOException if another collection is running, the root cannot be read, or the disk fails; no data is
     *     lost
     */
    public SweepReport collect(Root root, IntPredicate held, boolean dryRun) throws IOException {
        return exclusively(() -> {
            writers.nextEpoch(index::nextEpoch);
            try {
                writers.awaitEarlier();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException(
                        "garbage collection was interrupted while waiting for earlier writes to finish");
            }
            root.forEach(store, id -> index.touchAll(ChunkIndex.fingerprint(id)));
            store.pins().forEach(id -> index.touchAll(ChunkIndex.fingerprint(id)));
            return new Sweeper(store, index, ledger, layout.writeLock(), held, dryRun).sweep();
        });
    }

    /** Returns a number that changes whenever a garbage collection starts. */
    public long epoch() {
        return writers.epoch();
    }

    /** Returns the {@link #epoch} that the latest completed {@link Marking} started. Earlier garbage is freed. */
    public long collectedEpoch() {
        return writers.collectedEpoch();
    }

    /** Starts a stepwise garbage collection. Fails while another collection is freeing space. */
    public Marking mark() throws IOException {
        return exclusively(() -> new Marking(store, index, ledger, writers));
    }

    <T> T exclusively(ChunkMover.Step<T> step) throws IOException {
        if (!collecting.tryLock()) {
            throw new IOException("garbage collection is already running in this chunk store: wait for it to finish");
        }
        try {
            return store.mover().locked(step);
        } finally {
            collecting.unlock();
        }
    }

    /** Runs {@code noting} while no chunk can move, so that it can safely record chunk locations. */
    public void locating(Noting noting) throws IOException {
        layout.readLock().lock();
        try {
            noting.run();
        } finally {
            layout.readLock().unlock();
        }
    }

    /** An action that records chunk locations; see {@link #locating}. */
    @FunctionalInterface
    public interface Noting {
        void run() throws IOException;
    }
}
