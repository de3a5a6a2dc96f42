package dev.stardust.chunk.store;

import java.util.TreeMap;

/**
 * Counts the open writer leases by the garbage collection epoch in which they started. A collection starts a new epoch
 * and waits for older writers, because they may rely on chunks that no root references yet. Newer writers mark the
 * chunks that they find or add in the collection's own epoch.
 */
final class Writers {
    /** The number of open writers per epoch. */
    private final TreeMap<Long, Integer> writing = new TreeMap<>();

    private long epoch;
    private long collectedEpoch;

    /** Registers a writer and returns its epoch. */
    synchronized long begin() {
        writing.merge(epoch, 1, Integer::sum);
        return epoch;
    }

    /** Unregisters a writer of that epoch. */
    synchronized void end(long began) {
        writing.computeIfPresent(began, (e, n) -> n == 1 ? null : n - 1);
        notifyAll();
    }

    /** Starts a new epoch. No writer can register while {@code meanwhile} runs. */
    synchronized void nextEpoch(Runnable meanwhile) {
        epoch++;
        meanwhile.run();
    }

    /** Waits until no writer of an earlier epoch is left. */
    synchronized void awaitEarlier() throws InterruptedException {
        while (anyEarlier()) {
            wait();
        }
    }

    synchronized boolean anyEarlier() {
        return !writing.isEmpty() && writing.firstKey() < epoch;
    }

    synchronized long epoch() {
        return epoch;
    }

    synchronized void collected(long startEpoch) {
        collectedEpoch = startEpoch;
    }

    synchronized long collectedEpoch() {
        return collectedEpoch;
    }
}
