package dev.stardust.cluster.stream;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.agrona.concurrent.IdleStrategy;

/** For the driver's helper, which opens files and looks up names: it rests until it is woken. Aeron's own way costs 3% of a core. */
final class HelperIdle implements IdleStrategy {

    private volatile Thread helper;

    /** There may be something to do. For any thread. */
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
        // Every rest is as long.
    }
}
