package dev.stardust.hypervisor.libc;

import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** A non-blocking, close-on-exec timerfd(2): a file descriptor that becomes readable when its timer expires. */
public final class TimerFd implements AutoCloseable {
    private static final int CLOCK_MONOTONIC = 1;
    private static final int TFD_NONBLOCK = 04000;
    private static final int TFD_CLOEXEC = 02000000;
    /** {@code struct itimerspec}: interval at 0, first expiry at 16, each in seconds and nanoseconds. */
    private static final int ITIMERSPEC_SIZE = 32;

    private static final int SECONDS_OFFSET = 16;
    private static final int NANOSECONDS_OFFSET = 24;
    private static final long SECOND_NS = 1_000_000_000;

    private final int fd =
            Libc.check(Libc.C.timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC), "timerfd_create");
    private final ByteBuffer spec = ByteBuffer.allocateDirect(ITIMERSPEC_SIZE).order(ByteOrder.nativeOrder());
    private final long specAddress = Libc.address(spec);
    private boolean closed;

    /** Returns the descriptor, which is readable from the timer's expiry until the timer is set again. */
    public int fd() {
        return fd;
    }

    /**
     * Sets the timer to fire once after a positive delay, replacing any earlier setting. Not thread-safe. Does not
     * allocate.
     */
    public void set(long delayNs) {
        if (delayNs <= 0) {
            throw new IllegalArgumentException("a timer delay must be positive, not " + delayNs + " ns");
        }
        spec.putLong(SECONDS_OFFSET, delayNs / SECOND_NS).putLong(NANOSECONDS_OFFSET, delayNs % SECOND_NS);
        try {
            Libc.check(Libc.C.timerfd_settime(fd, 0, specAddress, 0), "timerfd_settime");
        } finally {
            Reference.reachabilityFence(spec);
        }
    }

    @Override
    public synchronized void close() {
        if (!closed) {
            closed = true;
            Libc.check(Libc.C.close(fd), "close of a timerfd");
        }
    }
}
