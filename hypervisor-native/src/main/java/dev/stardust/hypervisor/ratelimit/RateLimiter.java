package dev.stardust.hypervisor.ratelimit;

import java.util.function.LongSupplier;

/**
 * Limits a device's bytes and operations per second with token buckets. It has no thread or timer: a throttled caller
 * gets a wait time, sets its own timer and retries. Thread-safe. It allocates only when the limit changes.
 */
public final class RateLimiter {
    private final LongSupplier clockNs;
    private TokenBucket bytes;
    private TokenBucket operations;

    /** True if no limit applies, so the clock need not be read. */
    private boolean unlimited;

    /**
     * Creates a limiter with full buckets.
     *
     * @param clockNs a monotonic clock, such as {@code System::nanoTime}
     */
    public RateLimiter(RateLimit limit, LongSupplier clockNs) {
        this.clockNs = clockNs;
        set(limit);
    }

    /** Replaces the limit and refills the buckets. Throttled callers should retry. */
    public synchronized void set(RateLimit limit) {
        long nowNs = clockNs.getAsLong();
        bytes = new TokenBucket(limit.bytes(), nowNs);
        operations = new TokenBucket(limit.operations(), nowNs);
        unlimited = !limit.bytes().limits() && !limit.operations().limits();
    }

    /**
     * Takes the tokens for one operation.
     *
     * @param operationBytes the bytes that the operation transfers, 0 or more
     * @return 0 on success; otherwise no tokens were taken, and the result is the nanoseconds to wait before
     *     retrying
     */
    public synchronized long take(long operationBytes) {
        if (unlimited) {
            return 0;
        }
        long nowNs = clockNs.getAsLong();
        long waitNs = Math.max(bytes.waitNs(nowNs, operationBytes), operations.waitNs(nowNs, 1));
        if (waitNs == 0) {
            bytes.take(nowNs, operationBytes);
            operations.take(nowNs, 1);
        }
        return waitNs;
    }
}
