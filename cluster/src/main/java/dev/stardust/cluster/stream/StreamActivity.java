package dev.stardust.cluster.stream;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;

/**
 * Tracks whether a host's streams are in use. Aeron's threads poll for work, so they may sleep long only while none is
 * expected. Thread-safe.
 */
final class StreamActivity {
    /** Covers the acknowledgements and retransmissions that follow data. */
    static final long AFTER_DATA_MS = 250;

    /** Covers the time until the other end of a new stream connects. */
    static final long AFTER_OPENING_MS = 2_000;

    private final LongSupplier clock;
    private final AtomicLong activeUntilNs;
    private final Set<Thread> sleeping = ConcurrentHashMap.newKeySet();

    StreamActivity(LongSupplier clock) {
        this.clock = clock;
        activeUntilNs = new AtomicLong(clock.getAsLong());
    }

    /** Marks the streams as active for at least this time, and ends all calls of {@link #sleepWhileInactive}. */
    void expect(long ms) {
        long untilNs = clock.getAsLong() + TimeUnit.MILLISECONDS.toNanos(ms);
        activeUntilNs.accumulateAndGet(untilNs, (a, b) -> a - b > 0 ? a : b);
        if (!sleeping.isEmpty()) {
            sleeping.forEach(LockSupport::unpark);
        }
    }

    boolean isActive() {
        return clock.getAsLong() - activeUntilNs.get() < 0;
    }

    /** Sleeps for at most this time. Returns at once if the streams are active. */
    void sleepWhileInactive(long ms) {
        sleeping.add(Thread.currentThread());
        if (!isActive()) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(ms));
        }
        sleeping.remove(Thread.currentThread());
    }
}
