package dev.stardust.chunk.manifest;

/**
 * Limits the threads that imports, snapshots and exports use together. Each thread needs about 2 MiB of direct memory,
 * whose limit does not grow with the number of CPUs. A job never waits for another: it always gets {@link #GUARANTEED}
 * threads, and borrows the rest.
 */
final class ThreadBudget {
    static final int GUARANTEED = 2;

    /** One thread reads and splits a job's data, which limits the use of further threads. */
    static final int MAX_PER_JOB = 16;

    static final int SHARED = 32;
    static final ThreadBudget OF_PROCESS = new ThreadBudget();

    private int available = SHARED;

    /** Returns the number of threads that a job may use until it calls {@link #release}. */
    synchronized int acquire(int wanted) {
        int granted = Math.min(Math.min(wanted, MAX_PER_JOB), GUARANTEED + available);
        available -= borrowed(granted);
        return granted;
    }

    synchronized void release(int granted) {
        available += borrowed(granted);
    }

    private static int borrowed(int granted) {
        return Math.max(0, granted - GUARANTEED);
    }
}
