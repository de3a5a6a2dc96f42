package dev.stardust.cluster.stream;

import io.aeron.logbuffer.FrameDescriptor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.agrona.concurrent.IdleStrategy;

/**
 * For a thread that serves as long as its process lives: when there was hardly any work for a while it rests longer, so that
 * a node that has nothing to do costs little. The first work after that waits for up to {@link StreamIdle#REST_MS}.
 */
final class RestingIdle implements IdleStrategy {
    /** So many naps, some seconds, until it rests. */
    private static final int NAPS = 1_000;

    /** Naps that a piece of work takes back. The driver's own timers are work too, now and then. */
    private static final int NAPS_OF_WORK = 20;

    /** More is to come after so many bytes at once, as the last round of a migration, for which a guest stands still. */
    private static final int BULK_BYTES = 16 << 10;

    private static final int ALERT_NAPS = 200;

    /** A stream is opened within so long after it was announced. */
    private static final long EXPECTED_NS = TimeUnit.MILLISECONDS.toNanos(50);

    private final IdleStrategy napping;
    private final Runnable afterCommands;
    private int naps;
    private int alert;
    private volatile Thread resting;
    private volatile long expectsUntilNs = System.nanoTime();

    /**
     * Waits.
     *
     * @param longestNapMs while work is to be expected
     * @param afterCommands is run after work that was not, or not only, datagrams
     */
    RestingIdle(long longestNapMs, Runnable afterCommands) {
        this.afterCommands = afterCommands;
        napping = StreamIdle.napping(longestNapMs);
    }

    /** Commands are about to come, each of which would wait for a nap. For any thread. */
    void expectWork() {
        expectsUntilNs = System.nanoTime() + EXPECTED_NS;
        LockSupport.unpark(resting);
    }

    @Override
    public void idle(int workCount) {
        if (workCount > 0) {
            // Of datagrams Aeron counts the bytes; amid many of them its other work is their receipts.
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
