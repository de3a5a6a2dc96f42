package dev.stardust.chunk.store;

import java.util.List;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.stream.IntStream;

/** A latency histogram of the chunk reads from each tier. Workers send theirs to the node. Thread safe. */
@SuppressWarnings("EnumOrdinal")
public final class TierReads {
    /** The upper bounds of the buckets in microseconds. One more bucket has no bound. */
    public static final List<Long> BOUNDS_US = List.of(10L, 100L, 1_000L, 10_000L, 100_000L, 1_000_000L);

    private static final int BUCKETS = BOUNDS_US.size() + 1;

    /** Each tier has its buckets, followed by the total time in microseconds. */
    private static final int ROW = BUCKETS + 1;

    /** Bounds a worker's report, so that it cannot overflow a counter. */
    private static final long MAX_REPORTED = Integer.MAX_VALUE;

    private final AtomicLongArray cells = new AtomicLongArray(TierLevel.values().length * ROW);

    /** Counts chunks that each took {@code latencyNs}. */
    public void record(TierLevel tier, int chunks, long latencyNs) {
        long us = (latencyNs + 500) / 1_000;
        int bucket = 0;
        while (bucket < BOUNDS_US.size() && us > BOUNDS_US.get(bucket)) {
            bucket++;
        }
        cells.addAndGet(tier.ordinal() * ROW + bucket, chunks);
        cells.addAndGet(tier.ordinal() * ROW + BUCKETS, chunks * us);
    }

    /** Returns all counts for {@link #add}, and resets them. */
    public long[] drain() {
        return IntStream.range(0, cells.length())
                .mapToLong(i -> cells.getAndSet(i, 0))
                .toArray();
    }

    public void add(long[] drained) {
        for (int i = 0; i < Math.min(drained.length, cells.length()); i++) {
            cells.addAndGet(i, Math.max(0, Math.min(drained[i], MAX_REPORTED)));
        }
    }

    /** Returns the number of reads in each bucket. */
    public List<Long> buckets(TierLevel tier) {
        return IntStream.range(0, BUCKETS)
                .mapToObj(i -> cells.get(tier.ordinal() * ROW + i))
                .toList();
    }

    public long count(TierLevel tier) {
        return buckets(tier).stream().mapToLong(Long::longValue).sum();
    }

    public long totalUs(TierLevel tier) {
        return cells.get(tier.ordinal() * ROW + BUCKETS);
    }
}
