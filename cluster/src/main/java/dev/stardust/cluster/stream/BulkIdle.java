package dev.stardust.cluster.stream;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Lets a thread that moves bulk data sleep until a worthwhile amount has accumulated. The sleep follows the rate: it is
 * short on a fast link, whose buffers fill quickly, and long on a slow or silent one. Not thread-safe.
 */
public final class BulkIdle {
    private static final long ALERT_NS = TimeUnit.MILLISECONDS.toNanos(100);

    private final long wantedBytes;
    private final long longestNs;
    private long napNs = StreamIdle.ALERT_NAP_NS;
    private long movedBytes;
    private long alertUntilNs = System.nanoTime();

    BulkIdle(long wantedBytes, long longestNs) {
        this.wantedBytes = wantedBytes;
        this.longestNs = longestNs;
    }

    /** Returns an instance for one end of a stream. It waits for half of the smallest window. */
    public static BulkIdle ofStream() {
        return new BulkIdle(AeronDriver.TERM_BYTES / 4, TimeUnit.MILLISECONDS.toNanos(2));
    }

    public void moved(long bytes) {
        movedBytes += bytes;
    }

    /** Keeps the sleeps short for a while, because a paused guest may soon wait for the next bytes. */
    public void alert() {
        alertUntilNs = System.nanoTime() + ALERT_NS;
    }

    public void idle() {
        LockSupport.parkNanos(nextNapNs(System.nanoTime() - alertUntilNs < 0));
    }

    long nextNapNs(boolean alert) {
        long next = alert ? 0 : movedBytes >= wantedBytes ? napNs / 2 : napNs + napNs / 8;
        napNs = Math.max(StreamIdle.ALERT_NAP_NS, Math.min(longestNs, next));
        movedBytes = 0;
        return napNs;
    }
}
