package dev.stardust.migration.stream;

import dev.stardust.cluster.stream.BulkIdle;
import dev.stardust.cluster.stream.PayloadWriter;
import dev.stardust.cluster.stream.StreamException;
import dev.stardust.cluster.stream.StreamException.Reason;
import dev.stardust.cluster.stream.StreamSender;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;

/**
 * Writes frames to the stream of a migration. Any thread may send or cancel, but the other methods must not overlap a send.
 * Cancellation uses a flag, because an interrupt would close any file that the thread is reading.
 */
public final class StreamWriter {
    /** Fits Aeron's 1 MiB term buffers, which carry messages of up to an eighth of their size. */
    public static final int FRAME_BYTES = 120 << 10;

    private static final long CONNECT_MS = 10_000;

    /** The target may be syncing a whole disk. */
    private static final long STALL_MS = 60_000;

    private static final long CANCEL_MS = 100;

    /** The most idle time that the rate limiter makes up for with a burst. */
    private static final long BURST_NS = TimeUnit.MILLISECONDS.toNanos(10);

    private final StreamSender sender;
    private final BulkIdle idle = BulkIdle.ofStream();
    private volatile boolean cancelled;

    private boolean limitsStalls = true;
    private long bytesPerSecond;
    private long nextNs;
    private boolean urgent;

    public StreamWriter(StreamSender sender) {
        this.sender = sender;
    }

    /** Lets {@link #send} wait until the stream breaks or is cancelled. */
    public StreamWriter withoutStallLimit() {
        limitsStalls = false;
        return this;
    }

    public void cancel() {
        cancelled = true;
    }

    /** Sets this stream's bandwidth limit; 0 for none. The host's budget applies too. */
    public void pace(int mibPerSecond) {
        bytesPerSecond = (long) mibPerSecond << 20;
        nextNs = System.nanoTime();
    }

    /**
     * Lifts the migration's limit and the host's budget for all further frames, because the guest is paused.
     *
     * @param replicates whether the guest also waits for the replication of a volume
     */
    public void hurry(boolean replicates) {
        urgent = true;
        if (replicates) {
            sender.budget().exemptReplication();
        }
    }

    private void awaitTurn(int bytes) {
        if (urgent) {
            sender.budget().overdraw(bytes);
            return;
        }
        if (bytesPerSecond > 0) {
            nextNs = Math.max(nextNs, System.nanoTime() - BURST_NS) + TimeUnit.SECONDS.toNanos(bytes) / bytesPerSecond;
            sleepUntil(nextNs);
        }
        long waitNs = sender.budget().reserve(bytes);
        sleepUntil(System.nanoTime() + waitNs);
    }

    private void sleepUntil(long dueNs) {
        for (long leftNs = dueNs - System.nanoTime(); leftNs > 0 && !cancelled; leftNs = dueNs - System.nanoTime()) {
            LockSupport.parkNanos(Math.min(leftNs, TimeUnit.MILLISECONDS.toNanos(CANCEL_MS)));
        }
    }

    /** Waits until the target has connected. */
    public void awaitTarget() {
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(CONNECT_MS);
        idle.alert();
        while (!sender.isConnected()) {
            pause(
                    deadlineNs,
                    Reason.NOT_CONNECTED,
                    () -> "the target did not respond on " + sender.session() + " within " + CONNECT_MS
                            + " ms: check that its UDP port is reachable from the source host");
        }
    }

    /** Returns the total size of the frames sent so far. */
    public long bytes() {
        return sender.sent().payloadBytes();
    }

    /** Waits until the target has applied all that was sent. */
    public void awaitTaken() {
        long mark = sender.mark();
        idle.alert();
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(STALL_MS);
        while (!sender.isTaken(mark)) {
            pause(
                    deadlineNs,
                    Reason.TIMEOUT,
                    () -> "the target did not catch up on " + sender.session() + " within " + STALL_MS + " ms");
        }
    }

    /** Sends the end of the stream. */
    public void finish() {
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(STALL_MS);
        while (true) {
            checkCancelled();
            try {
                sender.finish(CANCEL_MS);
                return;
            } catch (StreamException e) {
                if (e.reason() != Reason.TIMEOUT || System.nanoTime() - deadlineNs >= 0) {
                    throw e;
                }
            }
        }
    }

    /** Sends one frame, and blocks while the link is busy. */
    public synchronized void send(int bytes, PayloadWriter payload) {
        awaitTurn(bytes);
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(STALL_MS);
        if (urgent) {
            idle.alert();
        }
        checkCancelled();
        while (!sender.offer(bytes, payload)) {
            pause(
                    limitsStalls ? deadlineNs : System.nanoTime() + 1_000_000_000,
                    Reason.TIMEOUT,
                    () -> "the target accepted no data on " + sender.session() + " for " + STALL_MS + " ms");
        }
        idle.moved(bytes);
    }

    private void pause(long deadlineNs, Reason reason, Supplier<String> message) {
        checkCancelled();
        if (System.nanoTime() - deadlineNs >= 0) {
            throw new StreamException(reason, message.get());
        }
        idle.idle();
    }

    /** Fails if the transfer was cancelled, or the target has gone. For a writer that waits for something else. */
    public void requireAlive() {
        checkCancelled();
        if (!sender.isConnected()) {
            throw new StreamException(Reason.PEER_GONE, "the target of " + sender.session() + " went away");
        }
    }

    private void checkCancelled() {
        if (cancelled) {
            throw new CancellationException("the transfer was stopped");
        }
    }
}
