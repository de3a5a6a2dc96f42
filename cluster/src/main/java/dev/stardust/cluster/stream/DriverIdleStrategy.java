package dev.stardust.cluster.stream;

import io.aeron.logbuffer.FrameDescriptor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.agrona.concurrent.IdleStrategy;

/**
 * The idle strategy of the Aeron driver thread. After a period with little work it sleeps longer, so that an idle node
 * uses little CPU. The next work then waits for up to {@link StreamIdle#REST_MS}.
 */
final class DriverIdleStrategy implements IdleStrategy {
    /** The number of short sleeps, a few seconds in total, before the long sleeps start. */
    private static final int NAPS = 1_000;

    /**
     * How far a piece of work sets that count back. It is not reset, because the driver's own timers also count as
     * work.
     */
    private static final int NAPS_OF_WORK = 20;

    /** After this many bytes at once, more will follow, such as a migration's final round while the guest is paused. */
    private static final int BULK_BYTES = 16 << 10;

    private static final int ALERT_NAPS = 200;

    /** A stream is expected to open within this time after it was announced. */
    private static final long EXPECTED_NS = TimeUnit.MILLISECONDS.toNanos(50);

    private final IdleStrategy napping;
    private final Runnable afterCommands;
    private int naps;
    private int alert;
    private volatile Thread resting;
    private volatile long expectsUntilNs = System.nanoTime();

    /**
     * Creates the strategy.
     *
     * @param longestNapMs the longest sleep while work is expected
     * @param afterCommands runs after work that included more than datagrams
     */
    DriverIdleStrategy(long longestNapMs, Runnable afterCommands) {
        this.afterCommands = afterCommands;
        napping = StreamIdle.napping(longestNapMs);
    }

    /** Shortens the sleeps, because commands are about to arrive and each would otherwise wait for one. Thread-safe. */
    void expectWork() {
        expectsUntilNs = System.nanoTime() + EXPECTED_NS;
        LockSupport.unpark(resting);
    }

    @Override
    public void idle(int workCount) {
        if (workCount > 0) {
            // Aeron counts datagram work in bytes, so an unaligned count implies other work. During a bulk transfer,
            // that is only acknowledgements.
            if (alert == 0 && workCount % FrameDescriptor.FRAME_ALIGNMENT != 0) {
                afterCommands.run();
            }
            if (workCount >= BULK_BYTES) {
                alert = ALERT_NAPS;
            }
            reset();
        } else {
            idle();
        }
    }

    @Override
    public void idle() {
        resting = Thread.currentThread();
        if (alert > 0) {
            alert--;
            LockSupport.parkNanos(StreamIdle.ALERT_NAP_NS);
        } else if (System.nanoTime() - expectsUntilNs < 0) {
            LockSupport.parkNanos(2 * StreamIdle.ALERT_NAP_NS);
        } else if (naps < NAPS) {
            naps++;
            napping.idle();
        } else {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(StreamIdle.REST_MS));
        }
    }

    @Override
    public void reset() {
        naps = Math.max(0, naps - NAPS_OF_WORK);
        napping.reset();
    }
}
