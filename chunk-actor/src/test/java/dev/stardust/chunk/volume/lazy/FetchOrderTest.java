package dev.stardust.chunk.volume.lazy;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Arrays;
import java.util.BitSet;
import java.util.Random;
import org.junit.jupiter.api.Test;

class FetchOrderTest {
    private static final long QUIET_NS = 1_000;

    private static FetchOrder lacking(int... extents) {
        BitSet lacking = new BitSet();
        Arrays.stream(extents).forEach(lacking::set);
        return new FetchOrder(lacking, QUIET_NS, 0);
    }

    @Test
    void handsOutAwaitedExtentsOnceAndSkipsPresentOnes() {
        FetchOrder order = lacking(1, 2, 3, 9);
        order.await(new int[] {9, 2, 5, -1, 1_000_000}, 0);
        assertArrayEquals(new int[] {2, 9}, order.takeAwaited(64));
        order.await(new int[] {9}, 0);
        assertArrayEquals(new int[0], order.takeAwaited(64));
        order.requeue(9);
        assertArrayEquals(new int[0], order.takeAwaited(64), "nobody waits for it any more");
        order.await(new int[] {9}, 0);
        assertArrayEquals(new int[] {9}, order.takeAwaited(64));
    }

    @Test
    void prefetchListComesFirstAndTheRestWaitsForAQuietPeriod() {
        FetchOrder order = lacking(0, 1, 2, 3, 4, 5);
        assertArrayEquals(new int[0], order.takePrefetch(2, 6 * QUIET_NS - 1));
        order.expect(new int[] {5, -3, 7, 3, 5, 1});
        assertArrayEquals(new int[] {3, 5}, order.takePrefetch(2, 0));
        assertArrayEquals(new int[] {1}, order.takePrefetch(2, 0));
        assertArrayEquals(new int[0], order.takePrefetch(2, 0));
        assertArrayEquals(new int[] {0, 2}, order.takePrefetch(2, 6 * QUIET_NS));
        order.await(new int[] {0}, 6 * QUIET_NS);
        assertArrayEquals(new int[0], order.takePrefetch(2, 7 * QUIET_NS - 1), "somebody waits for what is under way");
        assertArrayEquals(new int[] {4}, order.takePrefetch(2, 7 * QUIET_NS));
        assertEquals(true, order.isEmpty());
    }

    @Test
    void eachExtentIsInFlightOnceAndAllAreEventuallyFetched() {
        for (int seed = 0; seed < 50; seed++) {
            Random random = new Random(seed);
            BitSet lacking = new BitSet();
            random.ints(100, 0, 300).forEach(lacking::set);
            BitSet left = (BitSet) lacking.clone();
            FetchOrder order = new FetchOrder(lacking, QUIET_NS, 0);
            for (int step = 0; !left.isEmpty(); step++) {
                order.await(random.ints(5, -2, 310).toArray(), 0);
                if (random.nextInt(10) == 0) {
                    order.expect(random.ints(20, -2, 310).toArray());
                }
                int[] taken = random.nextBoolean() ? order.takeAwaited(7) : order.takePrefetch(7, 100L * step);
                for (int extent : taken) {
                    assertEquals(true, left.get(extent), "seed " + seed + " extent " + extent);
                    left.clear(extent);
                    if (random.nextInt(4) == 0) {
                        left.set(extent);
                        order.requeue(extent);
                    }
                }
            }
        }
    }
}
