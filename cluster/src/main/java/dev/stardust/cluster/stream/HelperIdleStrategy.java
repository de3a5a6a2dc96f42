package dev.stardust.cluster.stream;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.agrona.concurrent.IdleStrategy;

/**
 * The idle strategy of the Aeron driver's helper thread, which opens files and resolves names. The thread sleeps until
 * it is woken, because Aeron's default strategy costs 3% of a core.
 */
final class HelperIdleStrategy implements IdleStrategy {

    private volatile Thread helper;

    /** Wakes the helper. Thread-safe. */
    void wake() {
        LockSupport.unpark(helper);
    }

    @Override
    public void idle(int workCount) {
        if (workCount == 0) {
            idle();
        }
    }

    @Override
    public void idle() {
        helper = Thread.currentThread();
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(StreamIdle.REST_MS));
    }

    @Override
    public void reset() {
        // Every sleep has the same length, so there is nothing to reset.
    }
}
