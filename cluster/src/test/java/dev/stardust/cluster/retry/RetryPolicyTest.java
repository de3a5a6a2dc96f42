package dev.stardust.cluster.retry;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class RetryPolicyTest {
    private final List<Long> pausesMs = new ArrayList<>();
    /** The clock overflows during the first pause, as {@link System#nanoTime} may. */
    private long nowNs = Long.MAX_VALUE - 1;

    private int calls;

    private final RetryPolicy.Time time = new RetryPolicy.Time() {
        @Override
        public long nanoTime() {
            return nowNs;
        }

        @Override
        public void park(long ns) {
            nowNs += ns;
            pausesMs.add(ns / 1_000_000);
        }

        @Override
        public CompletionStage<Void> after(long ns) {
            park(ns);
            return CompletableFuture.completedStage(null);
        }
    };

    private Void alwaysFails() throws IOException {
        throw new IOException("attempt " + ++calls);
    }

    private CompletionStage<Integer> count() {
        return CompletableFuture.completedStage(++calls);
    }

    @Test
    void pausesGrowUpToTheLongest() {
        assertEquals(
                List.of(0L, 1L, 2L, 4L, 32L, 60L, 60L),
                LongStream.of(0, 1, 2, 3, 6, 7, Long.MAX_VALUE)
                        .mapToObj(n -> RetryPolicy.BACKOFF.delay(n).toSeconds())
                        .toList());
        RetryPolicy linear = RetryPolicy.IMMEDIATE.increasing(Duration.ofSeconds(2), Duration.ofSeconds(5));
        assertEquals(
                List.of(0L, 2L, 4L, 5L),
                LongStream.of(1, 2, 3, 4)
                        .mapToObj(n -> linear.delay(n).toSeconds())
                        .toList());
        assertThrows(IllegalArgumentException.class, () -> RetryPolicy.STEADY.doublingTo(Duration.ofMillis(1)));
    }

    @Test
    void jitterAtMostDoublesAPause() {
        LongSummaryStatistics ms = LongStream.range(0, 200)
                .map(n -> RetryPolicy.POLL.withJitter().delay().toMillis())
                .summaryStatistics();
        assertTrue(100 <= ms.getMin() && ms.getMin() < ms.getMax() && ms.getMax() < 200, ms.toString());
    }

    @Test
    void theLastFailureIsThrownWithoutAnotherPause() {
        RetryPolicy policy = RetryPolicy.BACKOFF.attempts(3).using(time);
        IOException last = assertThrows(IOException.class, () -> policy.call(e -> true, this::alwaysFails));
        assertEquals("attempt 3", last.getMessage());
        assertEquals(List.of(1_000L, 2_000L), pausesMs);
    }

    @Test
    void aFailureThatIsNotRetryableIsThrownAtOnce() {
        assertThrows(IOException.class, () -> RetryPolicy.BACKOFF.using(time).call(e -> false, this::alwaysFails));
        assertEquals(1, calls);
    }

    @Test
    void aConditionIsCheckedOnceMoreAfterTheDeadline() {
        RetryPolicy policy = RetryPolicy.POLL.within(Duration.ofMillis(250)).using(time);
        assertTrue(policy.await(() -> ++calls == 4));
        assertFalse(policy.await(() -> false));
        assertEquals(6, pausesMs.size());
    }

    @Test
    void progressRestartsThePausesAndTheLimits() {
        Retry retry =
                RetryPolicy.BACKOFF.attempts(3).withinSeconds(3).using(time).start();
        assertTrue(retry.pause());
        assertTrue(retry.pause());
        retry.reset();
        assertTrue(retry.pause());
        assertTrue(retry.pause());
        assertFalse(retry.pause());
        assertEquals(List.of(1_000L, 2_000L, 1_000L, 2_000L), pausesMs);
    }

    @Test
    void asynchronousWorkReturnsItsLastResult() {
        RetryPolicy policy = RetryPolicy.POLL.attempts(3).using(time);
        assertEquals(
                2,
                policy.repeatUntil(n -> n == 2, this::count)
                        .toCompletableFuture()
                        .join());
        assertEquals(
                5,
                policy.repeatUntil(n -> false, this::count)
                        .toCompletableFuture()
                        .join());
        assertEquals(List.of(100L, 100L, 100L), pausesMs);
    }

    @Test
    void workWithoutAPauseUsesNoTimer() {
        var result = RetryPolicy.IMMEDIATE.using(time).repeatUntil(n -> false, this::count);
        assertEquals(3, result.toCompletableFuture().getNow(0));
        assertEquals(List.of(), pausesMs);
    }

    @Test
    void anInterruptStopsASleepAndSurvivesAPause() {
        RetryPolicy policy = RetryPolicy.everyMs(3_600_000).attempts(2);
        Thread.currentThread().interrupt();
        assertFalse(policy.await(() -> false));
        assertThrows(InterruptedException.class, () -> policy.awaitInterruptibly(() -> false));
    }
}
