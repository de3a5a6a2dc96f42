package dev.stardust.hypervisor.virtio.blk;

import java.io.IOException;
import java.util.concurrent.TimeUnit;

/**
 * Thrown when a disk backend cannot serve a request yet. The request is retried, so the guest sees a slow disk instead
 * of an I/O error.
 */
public class BackendWaitException extends IOException {
    private static final long serialVersionUID = 1L;
    private static final long SOONEST_NS = TimeUnit.MILLISECONDS.toNanos(1);

    private final String waitsFor;
    private final long usualNs;

    /**
     * Uses the message of the cause.
     *
     * @param waitsFor a user-readable status, such as "waiting for disk space"
     * @param usualNs waits shorter than this are normal and are not reported
     */
    public BackendWaitException(String waitsFor, long usualNs, IOException cause) {
        super(cause.getMessage(), cause);
        this.waitsFor = waitsFor;
        this.usualNs = usualNs;
    }

    /** Returns a user-readable status, such as "waiting for disk space". */
    public String waitsFor() {
        return waitsFor;
    }

    /** Returns whether a wait of this length is still too short to report. */
    public boolean isUsual(long waitedNs) {
        return waitedNs < usualNs;
    }

    /** Returns the delay before the next retry: short while the wait is still normal, and {@code longNs} after that. */
    public long retryNs(long waitedNs, long longNs) {
        return isUsual(waitedNs) ? Math.max(SOONEST_NS, waitedNs / 8) : longNs;
    }
}
