package dev.stardust.cluster.stream;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.agrona.concurrent.IdleStrategy;

/**
 * The idle strategy of Aeron's threads that carry no data: the driver's helper, which opens files and resolves names,
 * and the conductor of the node's client. Aeron's default strategy costs 3% of a core.
 */
final class HelperIdleStrategy implements IdleStrategy {

    /** A client sends its heartbeat every 500 ms. */
    private static final long INACTIVE_MS = 250;

    private final StreamActivity activity;
    private volatile Thread helper;

    HelperIdleStrategy(StreamActivity activity) {
        this.activity = activity;
    }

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
        if (activity.isActive()) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(StreamIdle.REST_MS));
        } else {
            activity.sleepWhileInactive(INACTIVE_MS);
        }
    }

    @Override
    public void reset() {
        // A sleep does not depend on earlier ones, so there is nothing to reset.
    }
}
