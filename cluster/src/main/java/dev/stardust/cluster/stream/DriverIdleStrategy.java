package dev.stardust.cluster.stream;

import io.aeron.logbuffer.FrameDescriptor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.agrona.concurrent.IdleStrategy;

/**
 * The idle strategy of the Aeron driver thread. It polls often while streams are active, and seldom otherwise, so that
 * an idle node uses little CPU.
 */
final class DriverIdleStrategy implements IdleStrategy {
    /** The longest wait of work that nobody announced. Aeron's heartbeats are due every 100 ms. */
    private static final long INACTIVE_MS = 50;

    /** Up to this many bytes at once may be only the heartbeats and status messages of unused streams. */
    private static final int KEEP_ALIVE_BYTES = 1 << 10;

    /** After this many bytes at once, more will follow, such as a migration's final round while the guest is paused. */
    private static final int BULK_BYTES = 16 << 10;

    private static final int ALERT_NAPS = 60;

    /** A stream is expected to open within this time after it was announced. */
    private static final long EXPECTED_NS = TimeUnit.MILLISECONDS.toNanos(50);

    private final IdleStrategy napping = StreamIdle.napping(2);
    /** One system call carries 64 KiB. A longer sleep would add to the downtime of a migration. */
    private final BulkIdle bulk = new BulkIdle(128 << 10, TimeUnit.MICROSECONDS.toNanos(500));

    private final Runnable afterCommands;
    private final StreamActivity activity;
    private final BooleanSupplier needsPolling;
    private int alert;
    private volatile Thread resting;
    private volatile long expectsUntilNs = System.nanoTime();

    /**
     * Creates the strategy.
     *
     * @param needsPolling whether a client may use streams without reporting that to {@code activity}
     * @param afterCommands runs after work that included more than datagrams
     */
    DriverIdleStrategy(StreamActivity activity, BooleanSupplier needsPolling, Runnable afterCommands) {
        this.activity = activity;
        this.needsPolling = needsPolling;
        this.afterCommands = afterCommands;
    }

    /** Shortens the sleeps, because commands are about to arrive and each would otherwise wait for one. Thread-safe. */
    void expectWork() {
        expectsUntilNs = System.nanoTime() + EXPECTED_NS;
        activity.expect(StreamActivity.AFTER_OPENING_MS);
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
            if (workCount > KEEP_ALIVE_BYTES) {
                activity.expect(StreamActivity.AFTER_DATA_MS);
            }
            bulk.moved(workCount);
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
            bulk.idle();
        } else if (System.nanoTime() - expectsUntilNs < 0) {
            LockSupport.parkNanos(2 * StreamIdle.ALERT_NAP_NS);
        } else if (activity.isActive()) {
            napping.idle();
        } else if (needsPolling.getAsBoolean()) {
            activity.expect(StreamActivity.AFTER_DATA_MS);
        } else {
            activity.sleepWhileInactive(INACTIVE_MS);
        }
    }

    @Override
    public void reset() {
        napping.reset();
    }
}
