package dev.stardust.cluster.stream;

import java.util.concurrent.TimeUnit;
import org.agrona.concurrent.BackoffIdleStrategy;
import org.agrona.concurrent.IdleStrategy;
import org.agrona.concurrent.SleepingIdleStrategy;

/**
 * Idle strategies for the threads that send and receive streams. They sleep early instead of spinning, because guests
 * keep all cores busy, and every yield then costs two context switches.
 */
public final class StreamIdle {
    /** The sleep of Aeron's helper threads, in ms. Raise it where context switches are expensive, as on emulated CPUs. */
    static final long REST_MS = Long.getLong("stardust.rest.ms", 10);

    private static final long SPINS = 1;
    private static final long YIELDS = 1;
    private static final long SHORTEST_NAP_US = 20;

    /** The sleep of a thread that expects work soon. */
    static final long ALERT_NAP_NS = TimeUnit.MICROSECONDS.toNanos(100);

    private StreamIdle() {}

    /** Returns a backoff strategy for one thread. */
    public static IdleStrategy napping(long longestNapMs) {
        return new BackoffIdleStrategy(
                SPINS,
                YIELDS,
                TimeUnit.MICROSECONDS.toNanos(SHORTEST_NAP_US),
                TimeUnit.MILLISECONDS.toNanos(longestNapMs));
    }

    /**
     * Returns a strategy for a thread that transfers guest memory. Its sleep is too short to add to the downtime, but
     * lets a few datagrams accumulate.
     */
    public static IdleStrategy alert() {
        return new SleepingIdleStrategy(ALERT_NAP_NS);
    }
}
