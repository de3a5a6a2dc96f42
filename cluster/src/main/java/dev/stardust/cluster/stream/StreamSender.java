package dev.stardust.cluster.stream;

import dev.stardust.cluster.security.FrameSeal;
import dev.stardust.cluster.stream.StreamException.Reason;
import io.aeron.ExclusivePublication;
import io.aeron.Publication;
import io.aeron.logbuffer.BufferClaim;
import io.aeron.logbuffer.FrameDescriptor;
import java.nio.ByteBuffer;
import java.util.concurrent.TimeUnit;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;
import org.agrona.concurrent.IdleStrategy;
import org.agrona.concurrent.UnsafeBuffer;
import org.agrona.concurrent.status.CountersReader;

/**
 * The sending end of a bulk data stream. Not thread-safe.
 *
 * <p>Frames that fit in a datagram are written directly into Aeron's term buffer, and the driver packs them into
 * datagrams. Larger frames are assembled in the sender's buffer and fragmented by Aeron. Sending allocates nothing.
 */
public final class StreamSender implements AutoCloseable {
    /** Every receiver reports its position after it has consumed this many bytes: a quarter of the fixed window. */
    static final int REPORTED_BYTES = AeronDriver.TERM_BYTES / 8;

    /** The limit of the default term buffers, so that a frame that fits one stream fits all. */
    private static final int MAX_FRAME_BYTES = AeronDriver.TERM_BYTES / 8;

    private final StreamSession session;
    private final CountersReader counters;
    private final int consumedCounter;
    private final BandwidthBudget budget;
    private final Runnable wakeDriver;
    private final ExclusivePublication publication;
    private final FrameFlyweight frame = new FrameFlyweight();
    private final BufferClaim claim = new BufferClaim();
    private final ReceiptTally tally = new ReceiptTally();
    private final CopyWriter copy = new CopyWriter();
    private final IdleStrategy idle = StreamIdle.napping(1);

    private UnsafeBuffer large;
    private final PayloadCipher sealed;
    private final int extraBytes;
    private long sequence;
    private boolean connectedOnce;
    private boolean finished;

    StreamSender(
            StreamSession session,
            ExclusivePublication publication,
            CountersReader counters,
            BandwidthBudget budget,
            Runnable wakeDriver) {
        this.wakeDriver = wakeDriver;
        this.budget = budget;
        this.counters = counters;
        consumedCounter =
                counters.findByTypeIdAndRegistrationId(OutgoingFlow.CONSUMED_COUNTER, publication.registrationId());
        this.session = session;
        this.publication = publication;
        sealed = PayloadCipher.of(session);
        extraBytes = sealed == null ? 0 : FrameSeal.EXTRA_BYTES;
    }

    public StreamSession session() {
        return session;
    }

    /** Returns the host's bandwidth budget. The caller applies it, because only the caller knows what may wait. */
    public BandwidthBudget budget() {
        return budget;
    }

    /** Largest payload of one frame. */
    public int maxPayloadBytes() {
        return MAX_FRAME_BYTES - FrameFlyweight.HEADER_LENGTH - extraBytes;
    }

    /** Whether the receiver is currently connected. */
    public boolean isConnected() {
        return publication.isConnected();
    }

    /**
     * Waits until the receiver is connected.
     *
     * @throws StreamException NOT_CONNECTED on timeout
     */
    public void awaitConnected(long timeoutMs) {
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
        idle.reset();
        while (!publication.isConnected()) {
            if (publication.isClosed()) {
                throw closed();
            }
            pause(deadlineNs, Reason.NOT_CONNECTED, timeoutMs);
        }
        connectedOnce = true;
    }

    /**
     * Sends a data frame without blocking.
     *
     * @return false if the buffer is full or the receiver is not connected yet; try again
     * @throws StreamException TOO_LARGE, PEER_GONE, DRIVER or CLOSED
     */
    public boolean offer(DirectBuffer source, int offset, int length) {
        return offer(length, copy.from(source, offset, length));
    }

    /** Like {@link #offer(DirectBuffer, int, int)}, with a payload that is written in place. */
    public boolean offer(int length, PayloadWriter writer) {
        return offer(FrameFlyweight.KIND_DATA, length, writer);
    }

    /**
     * Sends a data frame, and waits for buffer space if necessary.
     *
     * @throws StreamException as for offer; also TIMEOUT, NOT_CONNECTED or INTERRUPTED, in which case nothing was
     *     sent
     */
    public void send(DirectBuffer source, int offset, int length, long timeoutMs) {
        send(FrameFlyweight.KIND_DATA, length, copy.from(source, offset, length), timeoutMs);
    }

    /** Like {@link #send(DirectBuffer, int, int, long)}, with a payload that is written in place. */
    public void send(int length, PayloadWriter writer, long timeoutMs) {
        send(FrameFlyweight.KIND_DATA, length, writer, timeoutMs);
    }

    /** Sends the receipt for the stream in the opposite direction. */
    public void sendReceipt(StreamReceipt receipt, long timeoutMs) {
        sendNumbers(FrameFlyweight.KIND_RECEIPT, receipt, timeoutMs);
    }

    /**
     * Sends the end of the stream. Nothing can be sent after it.
     *
     * @return the totals sent; everything arrived if the receiver's receipt is equal
     */
    public StreamReceipt finish(long timeoutMs) {
        StreamReceipt sent = tally.receipt();
        sendNumbers(FrameFlyweight.KIND_END, sent, timeoutMs);
        finished = true;
        return sent;
    }

    /** Returns the position after all frames so far, for {@link #isTaken}. */
    public long mark() {
        return publication.position();
    }

    /**
     * Whether the receiver has processed all frames before the mark. Poll until it has. This sends enough padding to
     * make the receiver report its position. Only the headers of padding cross the network.
     */
    public boolean isTaken(long mark) {
        if (consumedCounter == CountersReader.NULL_COUNTER_ID) {
            // An older driver does not publish the position, so exceed what both ends can buffer: half a term each,
            // and possibly one more message.
            return pad(mark + publication.termBufferLength() + 3L * MAX_FRAME_BYTES);
        }
        pad(mark + REPORTED_BYTES);
        // The counters of a closed publication may be unmapped.
        if (publication.isClosed()) {
            throw closed();
        }
        if (counters.getCounterValue(consumedCounter) >= mark) {
            return true;
        }
        if (connectedOnce && !publication.isConnected()) {
            throw receiverGone();
        }
        return false;
    }

    /** Appends padding up to a position, and returns whether it was reached. */
    private boolean pad(long position) {
        while (publication.position() < position) {
            if (!accepted(publication.appendPadding(MAX_FRAME_BYTES - FrameDescriptor.FRAME_ALIGNMENT))) {
                return false;
            }
        }
        return true;
    }

    /** Returns the totals sent so far. */
    public StreamReceipt sent() {
        return tally.receipt();
    }

    /** Closes the stream. Without a preceding {@link #finish}, the receiver treats it as broken. */
    @Override
    public void close() {
        wakeDriver.run();
        publication.close();
    }

    private void sendNumbers(byte kind, StreamReceipt receipt, long timeoutMs) {
        send(
                kind,
                FrameFlyweight.RECEIPT_LENGTH,
                (buffer, offset) -> FrameFlyweight.putReceipt(buffer, offset, receipt),
                timeoutMs);
    }

    private void send(byte kind, int length, PayloadWriter writer, long timeoutMs) {
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
        idle.reset();
        while (!offer(kind, length, writer)) {
            pause(deadlineNs, connectedOnce ? Reason.TIMEOUT : Reason.NOT_CONNECTED, timeoutMs);
        }
    }

    private void pause(long deadlineNs, Reason reason, long timeoutMs) {
        if (Thread.interrupted()) {
            Thread.currentThread().interrupt();
            throw new StreamException(Reason.INTERRUPTED, "interrupted while sending on " + session);
        }
        if (System.nanoTime() - deadlineNs >= 0) {
            String what = reason == Reason.TIMEOUT ? " accepted no data for " : " has no receiver after ";
            throw new StreamException(reason, session + what + timeoutMs + " ms");
        }
        wakeDriver.run();
        idle.idle();
    }

    private boolean offer(byte kind, int length, PayloadWriter writer) {
        if (finished) {
            throw new StreamException(Reason.CLOSED, session + " is already finished");
        }
        if (length < 0 || length > maxPayloadBytes()) {
            throw new StreamException(
                    Reason.TOO_LARGE,
                    "a frame of " + length + " bytes exceeds the limit of " + maxPayloadBytes() + " for " + session);
        }
        int frameLength = FrameFlyweight.HEADER_LENGTH + length + extraBytes;
        PayloadWriter payload = sealed == null ? writer : sealed.sealing(kind, sequence, length, writer);
        return frameLength <= publication.maxPayloadLength()
                ? claimed(kind, length, frameLength, payload)
                : composed(kind, length, frameLength, payload);
    }

    private boolean claimed(byte kind, int length, int frameLength, PayloadWriter writer) {
        if (!accepted(publication.tryClaim(frameLength, claim))) {
            return false;
        }
        int checksum;
        try {
            writer.write(claim.buffer(), claim.offset() + FrameFlyweight.HEADER_LENGTH);
            checksum = frame.seal(claim.buffer(), claim.offset(), kind, session.token(), sequence, length + extraBytes);
        } catch (RuntimeException e) {
            claim.abort();
            throw e;
        }
        claim.commit();
        count(kind, length, checksum);
        return true;
    }

    private boolean composed(byte kind, int length, int frameLength, PayloadWriter writer) {
        if (large == null) {
            large = new UnsafeBuffer(ByteBuffer.allocateDirect(MAX_FRAME_BYTES));
        }
        if (publication.availableWindow() < frameLength && connectedOnce && publication.isConnected()) {
            return false;
        }
        writer.write(large, FrameFlyweight.HEADER_LENGTH);
        int checksum = frame.seal(large, 0, kind, session.token(), sequence, length + extraBytes);
        if (!accepted(publication.offer(large, 0, frameLength))) {
            return false;
        }
        count(kind, length, checksum);
        return true;
    }

    private void count(byte kind, int length, int checksum) {
        sequence++;
        if (kind == FrameFlyweight.KIND_DATA) {
            tally.add(length, checksum);
        }
    }

    /** Whether Aeron accepted the frame; false if it may accept it later. */
    private boolean accepted(long position) {
        wakeDriver.run();
        if (position > 0) {
            connectedOnce = true;
            return true;
        }
        if (position == Publication.NOT_CONNECTED) {
            if (connectedOnce) {
                throw receiverGone();
            }
            return false;
        }
        if (position == Publication.CLOSED) {
            throw closed();
        }
        if (position == Publication.MAX_POSITION_EXCEEDED) {
            throw new StreamException(
                    Reason.CLOSED, session + " has reached the maximum length of a stream: open a new one");
        }
        connectedOnce = true;
        return false;
    }

    private StreamException receiverGone() {
        return new StreamException(Reason.PEER_GONE, "the receiver of " + session + " is gone");
    }

    private StreamException closed() {
        return new StreamException(
                Reason.CLOSED, session + " was closed on this host, or its media driver has stopped");
    }

    /** Copies from a buffer; reused, so that sending allocates nothing. */
    private static final class CopyWriter implements PayloadWriter {
        private DirectBuffer source;
        private int sourceOffset;
        private int length;

        CopyWriter from(DirectBuffer from, int offset, int bytes) {
            from.boundsCheck(offset, bytes);
            source = from;
            sourceOffset = offset;
            length = bytes;
            return this;
        }

        @Override
        public void write(MutableDirectBuffer buffer, int offset) {
            buffer.putBytes(offset, source, sourceOffset, length);
        }
    }
}
