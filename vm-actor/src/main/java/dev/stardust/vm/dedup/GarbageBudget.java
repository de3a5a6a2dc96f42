package dev.stardust.vm.dedup;

import java.util.function.LongSupplier;

/**
 * Bounds the chunks that deduplication supersedes between two garbage collections. A guest that keeps rewriting its
 * data would otherwise fill the host's disk while collection is off or a host is down.
 */
final class GarbageBudget {
    private final LongSupplier collection;
    private final Runnable requestCollection;
    private final long limitBytes;
    private long counted;
    private long bytes;
    private boolean requested;

    /** @param collection a number that changes when a garbage collection starts */
    GarbageBudget(LongSupplier collection, Runnable requestCollection, long limitBytes) {
        this.collection = collection;
        this.requestCollection = requestCollection;
        this.limitBytes = limitBytes;
    }

    void add(long garbageBytes) {
        bytes = uncollected() + garbageBytes;
    }

    boolean isExhausted() {
        return uncollected() >= limitBytes;
    }

    /** Requests the next collection once, if there is garbage. A failed request is repeated by the next call. */
    void report() {
        if (uncollected() > 0 && !requested) {
            requestCollection.run();
            requested = true;
        }
    }

    private long uncollected() {
        long latest = collection.getAsLong();
        if (latest != counted) {
            counted = latest;
            bytes = 0;
            requested = false;
        }
        return bytes;
    }
}
