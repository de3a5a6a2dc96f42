package dev.stardust.cluster.stream;

import java.util.concurrent.TimeUnit;

/**
 * Computes how many bytes of one stream may be in flight: enough to fill the link and a short queue in front of it. The
 * window follows the delivery rate and the round-trip time, and ignores light loss. Aeron's Cubic shrinks its window at
 * every gap, which leaves most of a long link with random loss unused. Not thread-safe.
 */
final class CongestionWindow {
    static final int INITIAL_BYTES = 256 << 10;

    /** The queueing delay to aim for, which is also how long other traffic on the link waits. */
    static final long QUEUE_NS = TimeUnit.MILLISECONDS.toNanos(5);

    /** Each stream queues this much more, so that streams on one link converge to equal shares. */
    private static final int SHARE_BYTES = 32 << 10;

    /** Until the link is full for the first time, the window exceeds the delivery rate by this factor. */
    private static final double STARTUP_GAIN = 1.5;

    /** The same afterwards, while the link's queue is empty. */
    private static final double PROBING_GAIN = 1.2;

    /** How much of the recent peak rate is remembered after each interval, so that a brief stall changes little. */
    private static final double RATE_MEMORY = 0.97;

    /**
     * Delay alone never shrinks the window below this time at the highest rate so far, up to {@link #FLOOR_BYTES}. TCP
     * fills queues regardless of delay, and would otherwise starve the stream.
     */
    private static final long FLOOR_NS = TimeUnit.MILLISECONDS.toNanos(15);

    private static final int FLOOR_BYTES = 512 << 10;

    /** More loss than this share of an interval's bytes, plus a few datagrams, means that a buffer overflows. */
    private static final double RANDOM_LOSS = 0.02;

    private static final int RANDOM_LOSS_DATAGRAMS = 3;

    // After an overflow, the window shrinks to the recent rate, but by a factor within these bounds.
    private static final double STRONGEST_BACKOFF = 0.7;
    private static final double WEAKEST_BACKOFF = 0.9;

    /** After a backoff, the window may grow by this share in the first interval, twice as much in the second, and so on. */
    private static final double RECOVERY_STEP = 0.01;

    private static final long MIN_INTERVAL_NS = TimeUnit.MILLISECONDS.toNanos(16);
    private static final long UNKNOWN = Long.MAX_VALUE;

    private final int datagramBytes;
    private final int minBytes;
    private final int maxBytes;
    private double window;
    private double ceiling;
    private double gain = STARTUP_GAIN;
    private long baseRttNs = UNKNOWN;
    private long latestRttNs;

    // In bytes per nanosecond.
    private double peakRate;
    private double recentRate;

    private long intervalsSinceBackoff = 1;

    private long intervalStartNs;
    private long intervalRttNs = UNKNOWN;
    private long receivedBytes;
    private long lostBytes;

    CongestionWindow(int datagramBytes, int maxBytes) {
        this.datagramBytes = datagramBytes;
        this.maxBytes = maxBytes;
        minBytes = Math.min(maxBytes, 4 * datagramBytes);
        window = Math.min(maxBytes, INITIAL_BYTES);
        ceiling = maxBytes;
    }

    int bytes() {
        return (int) window;
    }

    /** Returns the latest round-trip time, with queueing; 0 before the first measurement. */
    long rttNs() {
        return latestRttNs;
    }

    /** Returns the time between two adjustments. Each needs at least one measurement of the round-trip time. */
    long intervalNs() {
        return baseRttNs == UNKNOWN ? MIN_INTERVAL_NS : Math.max(MIN_INTERVAL_NS, baseRttNs);
    }

    /** Returns the rate that spreads the window over one round trip; 0 before the first measurement. */
    long pacingBytesPerSecond() {
        return baseRttNs == UNKNOWN ? 0 : (long) (window * TimeUnit.SECONDS.toNanos(1) / baseRttNs);
    }

    void onRtt(long rttNs) {
        if (rttNs > 0) {
            latestRttNs = rttNs;
            baseRttNs = Math.min(baseRttNs, rttNs);
            // The minimum, because a descheduled thread delays single measurements, but a queue delays all of them.
            intervalRttNs = Math.min(intervalRttNs, rttNs);
        }
    }

    void onLost(long bytes) {
        lostBytes += bytes;
    }

    /** Records received bytes. An idle stream keeps its window, so that a migration's last round starts at full speed. */
    void onReceived(int bytes, long nowNs) {
        if (receivedBytes == 0) {
            intervalStartNs = nowNs;
        }
        receivedBytes += bytes;
        long elapsedNs = nowNs - intervalStartNs;
        if (elapsedNs >= intervalNs() && intervalRttNs != UNKNOWN) {
            adjust((double) receivedBytes / elapsedNs);
            receivedBytes = 0;
            lostBytes = 0;
            intervalRttNs = UNKNOWN;
        }
    }

    private void adjust(double rate) {
        peakRate = Math.max(peakRate, rate);
        recentRate = Math.max(recentRate * RATE_MEMORY, rate);
        // The loss and delay of the interval after a backoff were still caused by the previous window.
        if (intervalsSinceBackoff++ == 0) {
            return;
        }
        if (lostBytes > RANDOM_LOSS * receivedBytes + RANDOM_LOSS_DATAGRAMS * datagramBytes) {
            ceiling = Math.max(window * STRONGEST_BACKOFF, Math.min(window * WEAKEST_BACKOFF, recentRate * baseRttNs));
            intervalsSinceBackoff = 0;
            gain = PROBING_GAIN;
        } else {
            ceiling = Math.min(maxBytes, ceiling * (1 + RECOVERY_STEP * intervalsSinceBackoff));
            followDelay(rate);
        }
        window = Math.max(minBytes, Math.min(window, ceiling));
    }

    private void followDelay(double rate) {
        long queueNs = Math.max(QUEUE_NS, baseRttNs / 8);
        long targetRttNs = baseRttNs + queueNs;
        boolean emptyQueue = intervalRttNs < baseRttNs + queueNs / 2;
        // A sender with little data has a low rate, which must neither grow nor shrink the window.
        double justified =
                Math.max(window, Math.max(recentRate, emptyQueue ? gain * rate : 0) * targetRttNs + SHARE_BYTES);
        if (intervalRttNs <= targetRttNs) {
            window = justified;
            return;
        }
        double draining = window * targetRttNs / intervalRttNs + SHARE_BYTES;
        double floor = Math.min(window, Math.min(FLOOR_BYTES, peakRate * FLOOR_NS));
        // Half of the step, because its effect is measured only an interval later.
        window = Math.max(floor, Math.min(justified, (window + draining) / 2));
        gain = PROBING_GAIN;
    }
}
