package dev.stardust.migration.postcopy;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayDeque;
import java.util.Queue;
import org.junit.jupiter.api.Test;

/** Runs the window against a simulated link of 100 MB/s. */
class RequestWindowTest {
    private static final long PAGE_NS = 41_000;
    private static final int REQUEST_PAGES = 64;
    private static final int PAGES = 100_000;

    private record Result(double utilization, long longestWaitMs) {}

    private static Result simulate(long roundTripMs) {
        RequestWindow window = new RequestWindow();
        Queue<Long> arrivals = new ArrayDeque<>();
        long nowNs = 0;
        long lastNs = 0;
        long longestNs = 0;
        for (int page = 0; page < PAGES; page++) {
            while (window.hasSpace()) {
                window.requested(REQUEST_PAGES, nowNs);
                lastNs = Math.max(lastNs, nowNs + roundTripMs * 1_000_000);
                for (int i = 0; i < REQUEST_PAGES; i++) {
                    lastNs += PAGE_NS;
                    arrivals.add(lastNs);
                }
                longestNs = Math.max(longestNs, lastNs - nowNs);
            }
            nowNs = arrivals.remove();
            window.received(nowNs);
        }
        return new Result((double) PAGES * PAGE_NS / nowNs, longestNs / 1_000_000);
    }

    @Test
    void aShortLinkIsFullWithAShortQueue() {
        Result result = simulate(1);
        assertTrue(result.utilization() > 0.98 && result.longestWaitMs() < 30, result::toString);
    }

    @Test
    void aLongLinkIsFullWithAQueueOfLessThanTwoRoundTrips() {
        Result result = simulate(50);
        assertTrue(result.utilization() > 0.9 && result.longestWaitMs() < 150, result::toString);
    }
}
