package dev.stardust.migration.worker;

import dev.stardust.cluster.stream.PayloadWriter;
import dev.stardust.cluster.stream.StreamException;
import dev.stardust.cluster.stream.StreamException.Reason;
import dev.stardust.cluster.stream.StreamIdle;
import dev.stardust.cluster.stream.StreamSender;
import dev.stardust.migration.page.FrameSink;
import dev.stardust.vm.worker.MemoryTransfer;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;
import org.agrona.concurrent.IdleStrategy;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Writes page frames and serial log pieces to a migration stream. One thread writes, and any thread may cancel.
 * Cancellation uses a flag, because an interrupt would close any file that the thread is reading.
 */
final class StreamOut implements FrameSink, LogSink, PayloadWriter {
    private static final long CONNECT_MS = 10_000;

    /** The target may be syncing a whole disk. */
    private static final long STALL_MS = 60_000;

    private static final long CANCEL_MS = 100;

    /** The most idle time that the rate limiter makes up for with a burst. */
    private static final long BURST_NS = TimeUnit.MILLISECONDS.toNanos(10);

    private static final DirectBuffer NOTHING = new UnsafeBuffer(new byte[0]);

    private final StreamSender sender;
    private final IdleStrategy idle = StreamIdle.alert();
    private volatile boolean cancelled;

    private byte kind;
    private long headerArgument;
    private DirectBuffer source;
    private int sourceOffset;
    private int length;
    private long bytesPerSecond;
    private long nextNs;

    StreamOut(StreamSender sender) {
        this.sender = sender;
    }

    void cancel() {
        cancelled = true;
    }

    /** Sets the bandwidth limit; 0 for none. */
    void pace(int mibPerSecond) {
        bytesPerSecond = (long) mibPerSecond << 20;
        nextNs = System.nanoTime();
    }

    private void awaitTurn(int bytes) {
        nextNs = Math.max(nextNs, System.nanoTime() - BURST_NS) + TimeUnit.SECONDS.toNanos(bytes) / bytesPerSecond;
        for (long leftNs = nextNs - System.nanoTime(); leftNs > 0 && !cancelled; leftNs = nextNs - System.nanoTime()) {
            LockSupport.parkNanos(leftNs);
        }
    }

    /** Waits until the target has connected. */
    void awaitTarget() {
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(CONNECT_MS);
        idle.reset();
        while (!sender.isConnected()) {
            pause(
                    deadlineNs,
                    Reason.NOT_CONNECTED,
                    () -> "the target did not respond on " + sender.session() + " within " + CONNECT_MS
                            + " ms: check that its UDP port is reachable from the source host");
        }
    }

    /** Returns the total size of the frames sent so far. */
    long bytes() {
        return sender.sent().payloadBytes();
    }

    @Override
    public void accept(DirectBuffer buffer, int offset, int bytes) {
        kind = StreamKind.PAGES;
        send(StreamKind.KIND_LENGTH, buffer, offset, bytes);
    }

    @Override
    public void log(long at, DirectBuffer buffer, int bytes) {
        kind = StreamKind.LOG;
        headerArgument = at;
        send(StreamKind.LOG_HEADER_LENGTH, buffer, 0, bytes);
    }

    @Override
    public void logReset() {
        kind = StreamKind.LOG_RESET;
        send(StreamKind.KIND_LENGTH, NOTHING, 0, 0);
    }

    /**
     * Returns the sink for the log's timestamp file. Only for a target that announced {@link MigrationOps#LOG_TIMES}.
     */
    LogSink logTimes() {
        return new LogSink() {
            @Override
            public void log(long at, DirectBuffer buffer, int bytes) {
                kind = StreamKind.LOG_TIMES;
                headerArgument = at;
                send(StreamKind.LOG_HEADER_LENGTH, buffer, 0, bytes);
            }

            @Override
            public void logReset() {
                kind = StreamKind.LOG_TIMES_RESET;
                send(StreamKind.KIND_LENGTH, NOTHING, 0, 0);
            }
        };
    }

    /** Returns the sink for an added memory block. */
    MemoryTransfer.Sink block(int number) {
        return (buffer, offset, bytes) -> {
            kind = StreamKind.BLOCK;
            headerArgument = number;
            send(StreamKind.LOG_HEADER_LENGTH, buffer, offset, bytes);
        };
    }

    /** Tells the target to start its memory from the cached copy that its session offered. */
    void startFromCachedMemory() {
        kind = StreamKind.AS_LEFT;
        send(StreamKind.KIND_LENGTH, NOTHING, 0, 0);
    }

    /** Lets the target run the guest once the last round has ended. */
    void handOver() {
        kind = StreamKind.HAND_OVER;
        send(StreamKind.KIND_LENGTH, NOTHING, 0, 0);
    }

    /** Waits until the target has applied all that was sent. */
    void awaitTaken() {
        long mark = sender.mark();
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(STALL_MS);
        while (!sender.isTaken(mark)) {
            pause(
                    deadlineNs,
                    Reason.TIMEOUT,
                    () -> "the target did not catch up on " + sender.session() + " within " + STALL_MS + " ms");
        }
    }

    /** Sends the end of the stream. */
    void finish() {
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

    @Override
    public void write(MutableDirectBuffer buffer, int offset) {
        int headerLength = StreamKind.putHeader(buffer, offset, kind, headerArgument);
        buffer.putBytes(offset + headerLength, source, sourceOffset, length);
    }

    private void send(int headerLength, DirectBuffer buffer, int offset, int bytes) {
        source = buffer;
        sourceOffset = offset;
        length = bytes;
        if (bytesPerSecond > 0) {
            awaitTurn(bytes);
        }
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(STALL_MS);
        idle.reset();
        checkCancelled();
        while (!sender.offer(headerLength + bytes, this)) {
            pause(
                    deadlineNs,
                    Reason.TIMEOUT,
                    () -> "the target accepted no data on " + sender.session() + " for " + STALL_MS + " ms");
        }
    }

    private void pause(long deadlineNs, Reason reason, Supplier<String> message) {
        checkCancelled();
        if (System.nanoTime() - deadlineNs >= 0) {
            throw new StreamException(reason, message.get());
        }
        idle.idle();
    }

    private void checkCancelled() {
        if (cancelled) {
            throw new CancellationException("the transfer was stopped");
        }
    }
}
