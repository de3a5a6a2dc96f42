package dev.stardust.vm.host.idle;

/** Decides from a guest's CPU time when it has become idle. Thread-safe. */
public final class IdleDetector {
    /** An idle guest uses at most this share of one CPU. */
    private static final int IDLE_PERCENT = 5;

    private boolean measuring;
    private boolean workedSinceCollection = true;
    private long startMs;
    private long startBusyMs;

    /**
     * Adds a sample, and returns whether the guest has been idle for {@code idleMs} and has worked since its last
     * collection.
     */
    public synchronized boolean isDue(long nowMs, long busyMs, long idleMs) {
        long usedMs = busyMs - startBusyMs; // Negative after a reboot or restore.
        if (!measuring || isWork(usedMs, idleMs)) {
            workedSinceCollection |= measuring;
            measuring = true;
            startMs = nowMs;
            startBusyMs = busyMs;
        }
        return workedSinceCollection && nowMs - startMs >= idleMs;
    }

    /** Restarts the measurement, so that a collection's own CPU time does not count as work. */
    public synchronized void collected() {
        measuring = false;
        workedSinceCollection = false;
    }

    /** Returns whether a guest that used this much CPU time in a period was not idle. */
    static boolean isWork(long usedMs, long periodMs) {
        return usedMs < 0 || usedMs > periodMs * IDLE_PERCENT / 100;
    }
}
