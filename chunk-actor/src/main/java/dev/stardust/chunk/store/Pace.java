package dev.stardust.chunk.store;

import java.io.InterruptedIOException;
import java.util.concurrent.TimeUnit;

/** A rate limiter that sleeps to keep a transfer below a given number of bytes per second. */
public final class Pace {
    private final double bytesPerNs;
    private final long beganNs = System.nanoTime();
    private long bytes;
    private volatile boolean lifted;

    /** @param bytesPerSecond 0 for no limit */
    public Pace(long bytesPerSecond) {
        bytesPerNs = bytesPerSecond / (double) TimeUnit.SECONDS.toNanos(1);
    }

    /** Counts {@code more} bytes, and sleeps if the transfer is ahead of the limit. */
    public void took(long more) throws InterruptedIOException {
        bytes += more;
        if (bytesPerNs > 0 && !lifted) {
            long aheadNs = (long) (bytes / bytesPerNs) - (System.nanoTime() - beganNs);
            if (aheadNs > 0) {
                pause(aheadNs);
            }
        }
    }

    /** Removes the limit. May be called from any thread. */
    public void lift() {
        lifted = true;
    }

    private static void pause(long ns) throws InterruptedIOException {
        try {
            TimeUnit.NANOSECONDS.sleep(ns);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted; the progress so far is kept");
        }
    }
}
