package dev.stardust.cluster.retry;

import dev.stardust.cluster.background.Background;
import java.time.Duration;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Decides how long to pause after a failed attempt, and when to give up. Immutable.
 *
 * <p>Derive a policy from a standard one where possible. {@link #call}, {@link #await} and {@link #repeatUntil} run the
 * common loops, and {@link #start} supports any other loop. Actors and state machines set their own timers from {@link
 * #delay}, which reads no clock.
 */
public final class RetryPolicy {
    private static final long UNLIMITED = Long.MAX_VALUE;

    /** Three attempts without a pause, for work that lost a race with a concurrent change. */
    public static final RetryPolicy IMMEDIATE = everyMs(0).attempts(3);
    /** Every 5 ms, for a cheap local check that a user or a guest waits for. */
    public static final RetryPolicy FAST = everyMs(5);
    /** Every 100 ms, for a state that another process or host is about to reach. */
    public static final RetryPolicy POLL = everyMs(100);
    /** Every second, for background work. */
    public static final RetryPolicy STEADY = everyMs(1_000);
    /** Doubles from a second to a minute, for failures that may last. */
    public static final RetryPolicy BACKOFF = STEADY.doublingTo(Duration.ofMinutes(1));

    private final Pauses pauses;
    private final boolean jitter;
    private final long maxAttempts;
    private final long limitNs;
    private final Time time;

    /** The clock and the ways to wait, which tests replace. */
    interface Time {
        Time SYSTEM = new Time() {};

        default long nanoTime() {
            return System.nanoTime();
        }

        default void park(long ns) {
            LockSupport.parkNanos(ns);
        }

        default void sleep(long ns) throws InterruptedException {
            TimeUnit.NANOSECONDS.sleep(ns);
        }

        default CompletionStage<Void> after(long ns) {
            return Background.shared().delay("retry", TimeUnit.NANOSECONDS.toMillis(ns));
        }
    }

    /** One attempt of blocking work. */
    @FunctionalInterface
    public interface Work<T, E extends Exception> {
        T run() throws E;
    }

    private record Pauses(long firstNs, double factor, long stepNs, long longestNs) {
        Pauses {
            if (firstNs < 0 || factor < 1 || stepNs < 0 || longestNs < firstNs) {
                throw new IllegalArgumentException("the pauses of a retry policy must not be negative or shrink");
            }
        }

        long ns(double earlier) {
            return (long) Math.min((double) longestNs, firstNs * Math.pow(factor, earlier) + stepNs * earlier);
        }
    }

    private RetryPolicy(Pauses pauses, boolean jitter, long maxAttempts, long limitNs, Time time) {
        this.pauses = pauses;
        this.jitter = jitter;
        this.maxAttempts = maxAttempts;
        this.limitNs = limitNs;
        this.time = time;
    }

    /** Returns a policy with a constant pause that never gives up. */
    public static RetryPolicy every(Duration pause) {
        return new RetryPolicy(
                new Pauses(pause.toNanos(), 1, 0, pause.toNanos()), false, UNLIMITED, UNLIMITED, Time.SYSTEM);
    }

    public static RetryPolicy everyMs(long pauseMs) {
        return every(Duration.ofMillis(pauseMs));
    }

    /** Multiplies the pause by {@code factor} after each failure, up to {@code longest}. */
    public RetryPolicy growing(double factor, Duration longest) {
        return with(new Pauses(pauses.firstNs(), factor, 0, longest.toNanos()));
    }

    public RetryPolicy doublingTo(Duration longest) {
        return growing(2, longest);
    }

    /** Adds {@code step} to the pause after each failure, up to {@code longest}. */
    public RetryPolicy increasing(Duration step, Duration longest) {
        return with(new Pauses(pauses.firstNs(), 1, step.toNanos(), longest.toNanos()));
    }

    private RetryPolicy with(Pauses other) {
        return new RetryPolicy(other, jitter, maxAttempts, limitNs, time);
    }

    /** Lengthens each pause by a random 0 to 100%, so that hosts do not retry in step. Not for simulated code. */
    public RetryPolicy withJitter() {
        return new RetryPolicy(pauses, true, maxAttempts, limitNs, time);
    }

    /** Gives up after this many attempts, including the first. */
    public RetryPolicy attempts(int most) {
        return new RetryPolicy(pauses, jitter, most, limitNs, time);
    }

    /** Gives up when an attempt fails after this time. Every pause is followed by an attempt, even a late one. */
    public RetryPolicy within(Duration limit) {
        return new RetryPolicy(pauses, jitter, maxAttempts, limit.toNanos(), time);
    }

    public RetryPolicy withinSeconds(long limit) {
        return within(Duration.ofSeconds(limit));
    }

    RetryPolicy using(Time other) {
        return new RetryPolicy(pauses, jitter, maxAttempts, limitNs, other);
    }

    /** Returns the pause after this many consecutive failures, which is zero if there were none. */
    public Duration delay(long failures) {
        long ns = failures < 1 ? 0 : pauses.ns(failures - 1.0);
        return Duration.ofNanos(
                jitter && ns > 0 ? ns + ThreadLocalRandom.current().nextLong(ns) : ns);
    }

    /** Returns the first pause, for callers that do not count their failures. */
    public Duration delay() {
        return delay(1);
    }

    public long delayMs() {
        return delay().toMillis();
    }

    /** Returns whether the limit on attempts allows another one after this many failures. */
    public boolean allows(long failures) {
        return failures < maxAttempts;
    }

    /** Starts a series of attempts. The time limit counts from now. */
    public Retry start() {
        return new Retry(this, time, limitNs);
    }

    /** Runs the work until it succeeds, or throws its last failure. Pauses like {@link Retry#pause}. */
    public <T, E extends Exception> T call(Predicate<Exception> retryable, Work<T, E> work) throws E {
        for (Retry retry = start(); ; ) {
            try {
                return work.run();
            } catch (Exception e) {
                if (!retryable.test(e) || !retry.pause()) {
                    throw e;
                }
            }
        }
    }

    /** Polls until the condition holds, and returns false if it never did. Pauses like {@link Retry#pause}. */
    public <E extends Exception> boolean await(Work<Boolean, E> condition) throws E {
        for (Retry retry = start(); !condition.run(); ) {
            if (!retry.pause()) {
                return false;
            }
        }
        return true;
    }

    /** Like {@link #await}, but an interrupt stops the wait. */
    public <E extends Exception> boolean awaitInterruptibly(Work<Boolean, E> condition) throws E, InterruptedException {
        for (Retry retry = start(); !condition.run(); ) {
            if (!retry.sleep()) {
                return false;
            }
        }
        return true;
    }

    /**
     * Repeats asynchronous work until its result is {@code done}. A failed stage is not repeated.
     *
     * @return the last result, which is not done if the policy gave up
     */
    public <T> CompletionStage<T> repeatUntil(Predicate<? super T> done, Supplier<CompletionStage<T>> work) {
        return start().repeatUntil(done, work);
    }
}
