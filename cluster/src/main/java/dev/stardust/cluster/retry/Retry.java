package dev.stardust.cluster.retry;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * One series of attempts under a {@link RetryPolicy}. Each method that pauses first counts a failed attempt. The
 * attempts may run on different threads, but only one at a time.
 */
public final class Retry {
    private final RetryPolicy policy;
    private final RetryPolicy.Time time;
    private final long limitNs;
    private long startNs;
    private long failures;

    Retry(RetryPolicy policy, RetryPolicy.Time time, long limitNs) {
        this.policy = policy;
        this.time = time;
        this.limitNs = limitNs;
        startNs = time.nanoTime();
    }

    /** Restarts the pauses and both limits, because the work has made progress. */
    public void reset() {
        startNs = time.nanoTime();
        failures = 0;
    }

    /** Returns the number of failed attempts so far. */
    public long failures() {
        return failures;
    }

    /** Counts a failed attempt without pausing, and returns whether another attempt is allowed. */
    public boolean failed() {
        return policy.allows(++failures) && time.nanoTime() - startNs < limitNs;
    }

    /**
     * Pauses before the next attempt. An interrupt or an unpark shortens the pause, and the interrupt stays set.
     *
     * @return false, without a pause, if the policy gives up
     */
    public boolean pause() {
        boolean again = failed();
        if (again) {
            time.park(delayNs());
        }
        return again;
    }

    /** Like {@link #pause}, but throws if the thread is interrupted. */
    public boolean sleep() throws InterruptedException {
        boolean again = failed();
        if (again) {
            time.sleep(delayNs());
        }
        return again;
    }

    /**
     * Runs {@code again} after the pause without blocking, or {@code exhausted} if the policy gives up. Without a pause,
     * both run on the caller's thread.
     */
    public <T> CompletionStage<T> later(Supplier<CompletionStage<T>> again, Supplier<CompletionStage<T>> exhausted) {
        if (!failed()) {
            return exhausted.get();
        }
        long ns = delayNs();
        return ns == 0 ? again.get() : time.after(ns).thenCompose(due -> again.get());
    }

    /** Like {@link RetryPolicy#repeatUntil}, within the remaining limits of this series. */
    public <T> CompletionStage<T> repeatUntil(Predicate<? super T> done, Supplier<CompletionStage<T>> work) {
        return work.get().thenCompose(result -> {
            CompletionStage<T> last = CompletableFuture.completedFuture(result);
            return done.test(result) ? last : later(() -> repeatUntil(done, work), () -> last);
        });
    }

    private long delayNs() {
        return policy.delay(failures).toNanos();
    }
}
