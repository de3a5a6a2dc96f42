package dev.stardust.chunk.volume.lazy;

import java.util.BitSet;
import java.util.stream.IntStream;

/**
 * Decides the order in which a lazily loaded disk fetches its missing extents. Extents that readers are waiting for
 * come first, then the prefetch list (extents that earlier boots read first), then the rest from front to back. The
 * rest is fetched only after a quiet period without waiting readers, so that it does not compete with a boot for disk
 * and network. Each extent is handed out once, unless its fetch fails.
 */
final class FetchOrder {
    /** The first quiet period is this many times longer: on a busy host, a VM takes a while to issue its first read. */
    private static final int FIRST_QUIET = 6;

    private final BitSet missing;
    private final BitSet awaited = new BitSet();
    private final long quietNs;
    private long restFromNs;

    /** The prefetch list, and the number of its entries that were already taken or skipped. */
    private int[] expected = {};

    private int passed;

    /**
     * Creates an order with no fetch in progress.
     *
     * @param lacking the missing extents; this object keeps and modifies the set
     * @param quietNs how long no reader must have waited before the background fetch starts
     */
    FetchOrder(BitSet lacking, long quietNs, long nowNs) {
        this.missing = lacking;
        this.quietNs = quietNs;
        restFromNs = nowNs + FIRST_QUIET * quietNs;
    }

    /** Marks extents that readers are waiting for. Skips those that are present, being fetched or out of range. */
    void await(int[] extents, long nowNs) {
        postponeRest(nowNs);
        IntStream.of(extents).filter(this::isLacking).forEach(awaited::set);
    }

    /** Starts a new quiet period. */
    void postponeRest(long nowNs) {
        restFromNs = nowNs + quietNs;
    }

    /** Sets the prefetch list: the extents that a boot reads first, in that order. */
    void expect(int[] extents) {
        expected = extents;
        passed = 0;
    }

    /** Takes up to {@code most} extents that readers are waiting for. */
    int[] takeAwaited(int most) {
        return take(awaited.stream().limit(most).toArray());
    }

    /** Takes up to {@code most} extents to prefetch. */
    int[] takePrefetch(int most, long nowNs) {
        BitSet next = new BitSet();
        for (int count = 0; passed < expected.length && count < most; ) {
            int extent = expected[passed++];
            if (isLacking(extent) && !next.get(extent)) {
                next.set(extent);
                count++;
            }
        }
        boolean rest = next.isEmpty() && nowNs - restFromNs >= 0;
        return take((rest ? missing : next).stream().limit(most).toArray());
    }

    /** Marks an extent as missing again after its fetch failed. */
    void requeue(int extent) {
        missing.set(extent);
    }

    /** Returns whether every missing extent has been handed out. */
    boolean isEmpty() {
        return missing.isEmpty();
    }

    private boolean isLacking(int extent) {
        return extent >= 0 && missing.get(extent);
    }

    private int[] take(int[] extents) {
        for (int extent : extents) {
            missing.clear(extent);
            awaited.clear(extent);
        }
        return extents;
    }
}
