package dev.stardust.hypervisor.virtio.blk;

import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Tracks which queues of a disk are blocked on a request that the backend cannot serve yet, and when to retry each.
 * Guest notifications do not cause earlier retries. Guarded by the lock of the disk's transport.
 */
final class BlockedQueues {
    static final long RETRY_NS = TimeUnit.SECONDS.toNanos(1);

    private final SpaceWatch watch;
    private final LongSupplier clockNs;
    private final boolean[] waits;
    private final boolean[] reported;
    private final boolean[] scheduled;
    private final long[] sinceNs;
    private final long[] retryNs;

    BlockedQueues(int queues, SpaceWatch watch, LongSupplier clockNs) {
        this.watch = watch;
        this.clockNs = clockNs;
        waits = new boolean[queues];
        reported = new boolean[queues];
        scheduled = new boolean[queues];
        sinceNs = new long[queues];
        retryNs = new long[queues];
    }

    /** Returns whether the queue is blocked and its retry is not due yet. */
    boolean isBackingOff(int queue) {
        return waits[queue] && retryNs[queue] - clockNs.getAsLong() > 0;
    }

    /** Returns whether the queue's next request was already tried and is blocked. */
    boolean waits(int queue) {
        return waits[queue];
    }

    /** Returns true once for each scheduled retry. */
    boolean takeRetry(int queue) {
        boolean due = scheduled[queue];
        scheduled[queue] = false;
        return due;
    }

    /** Records that the queue's next request is blocked. Returns the retry delay in nanoseconds. */
    long scheduleRetry(int queue, BackendWaitException why) {
        long nowNs = clockNs.getAsLong();
        if (!waits[queue]) {
            waits[queue] = true;
            sinceNs[queue] = nowNs;
        }
        long waitedNs = nowNs - sinceNs[queue];
        if (!reported[queue] && !why.isUsual(waitedNs)) {
            reported[queue] = true;
            watch.begins(why.waitsFor());
        }
        long restNs = why.retryNs(waitedNs, RETRY_NS);
        retryNs[queue] = nowNs + restNs;
        scheduled[queue] = true;
        return restNs;
    }

    /** Records that the queue's next request was completed or cancelled. */
    void unblock(int queue) {
        waits[queue] = false;
        scheduled[queue] = false;
        if (reported[queue]) {
            reported[queue] = false;
            watch.ends();
        }
    }
}
