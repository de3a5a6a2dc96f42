package dev.stardust.hypervisor.virtio.balloon;

import dev.stardust.hypervisor.libc.TimerFd;
import java.util.concurrent.TimeUnit;

/** A periodic timer that signals when the balloon should request new memory statistics from the guest. Thread-safe. */
final class StatsTimer implements AutoCloseable {
    private final TimerFd timer = new TimerFd();
    private long intervalNs;
    private long dueNs;
    private boolean closed;

    /** Returns a descriptor that is readable when the interval has elapsed. */
    int fd() {
        return timer.fd();
    }

    /** Restarts the timer with a new interval. 0 disables it. */
    synchronized void setInterval(int intervalMs) {
        intervalNs = TimeUnit.MILLISECONDS.toNanos(intervalMs);
        start();
    }

    /** Returns true once per elapsed interval. Does not allocate. */
    synchronized boolean isDue() {
        boolean due = intervalNs > 0 && System.nanoTime() - dueNs >= 0;
        if (due) {
            start();
        }
        return due;
    }

    private void start() {
        if (intervalNs > 0 && !closed) {
            dueNs = System.nanoTime() + intervalNs;
            timer.set(intervalNs);
        }
    }

    @Override
    public synchronized void close() {
        closed = true;
        timer.close();
    }
}
