package dev.stardust.ops.client;

import dev.stardust.ops.client.StardustException.Code;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** The time limit of one client call, which may consist of many requests. */
final class Deadline {
    private final long startNs = System.nanoTime();
    private final long limitMs;
    private final String awaited;

    /** Starts the clock. {@code awaited} completes the phrase "waiting for". */
    Deadline(Duration limit, String awaited) {
        limitMs = TimeUnit.MILLISECONDS.convert(limit);
        this.awaited = awaited;
    }

    /** Returns the remaining time. Throws if there is none, or if the thread was interrupted. */
    int remainingMs() {
        if (Thread.currentThread().isInterrupted()) {
            throw new StardustException(Code.INTERRUPTED, "interrupted while waiting for " + awaited);
        }
        long remaining = limitMs - TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs);
        if (remaining <= 0) {
            throw expired();
        }
        return (int) Math.min(remaining, Integer.MAX_VALUE);
    }

    /** Waits between two polls. */
    void pause() {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(Math.min(50, remainingMs())));
    }

    StardustException expired() {
        return new StardustException(
                Code.TIMEOUT,
                "timed out after " + limitMs + " ms of waiting for " + awaited
                        + ": use withTimeout for a longer limit");
    }
}
