package dev.stardust.vm.machine.dedup;

import java.util.TreeMap;
import java.util.function.LongSupplier;

/**
 * Bounds the chunks that deduplication has superseded and garbage collection has not freed. A guest that keeps
 * rewriting its data would otherwise fill the host's disk while collection is off or fails.
 */
final class GarbageBudget {
    private final LongSupplier epoch;
    private final LongSupplier collectedEpoch;
    private final Runnable requestCollection;
    private final long limitBytes;
    private final TreeMap<Long, Long> bytesByEpoch = new TreeMap<>();
    private long requestedEpoch = -1;

    /** The epochs are those of the chunk store. */
    GarbageBudget(LongSupplier epoch, LongSupplier collectedEpoch, Runnable requestCollection, long limitBytes) {
        this.epoch = epoch;
        this.collectedEpoch = collectedEpoch;
        this.requestCollection = requestCollection;
        this.limitBytes = limitBytes;
    }

    void add(long garbageBytes) {
        if (garbageBytes > 0) {
            bytesByEpoch.merge(epoch.getAsLong(), garbageBytes, Long::sum);
        }
    }

    boolean isExhausted() {
        bytesByEpoch.headMap(collectedEpoch.getAsLong()).clear();
        return bytesByEpoch.values().stream().mapToLong(Long::longValue).sum() >= limitBytes;
    }

    /** Requests one collection for each epoch with garbage. A failed request is repeated by the next call. */
    void report() {
        if (!bytesByEpoch.isEmpty() && bytesByEpoch.lastKey() > requestedEpoch) {
            requestCollection.run();
            requestedEpoch = bytesByEpoch.lastKey();
        }
    }
}
