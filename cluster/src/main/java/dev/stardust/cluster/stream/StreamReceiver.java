package dev.stardust.cluster.stream;

import dev.stardust.cluster.security.FrameSeal;
import dev.stardust.cluster.stream.StreamException.Reason;
import io.aeron.ControlledFragmentAssembler;
import io.aeron.Image;
import io.aeron.Subscription;
import io.aeron.logbuffer.ControlledFragmentHandler.Action;
import io.aeron.logbuffer.Header;
import java.util.concurrent.atomic.AtomicLong;
import org.agrona.CloseHelper;
import org.agrona.DirectBuffer;

/**
 * The receiving end of a bulk data stream. One thread polls it; other threads may read its status.
 *
 * <p>Memory use is bounded: if the receiver does not poll, it holds at most three term buffers and one frame, and the
 * sender waits. Frames with a wrong token, checksum or layout are rejected and counted. A missing frame breaks the
 * stream.
 *
 * <p>Callers need their own timeout. If the sender is killed after it claimed a frame and before it wrote the header,
 * Aeron cannot skip that frame, and the stream stays open without data.
 */
public final class StreamReceiver implements AutoCloseable {
    private final StreamSession session;
    private final FrameFlyweight frame = new FrameFlyweight();
    private final ReceiptTally tally = new ReceiptTally();
    private final ControlledFragmentAssembler assembler = new ControlledFragmentAssembler(this::onMessage);

    private Subscription subscription;
    private final PayloadCipher sealed;
    private FrameHandler handler;
    private long nextSequence;
    private RuntimeException failure;
    private volatile boolean imageSeen;
    private volatile boolean imageGone;
    private final AtomicLong refused = new AtomicLong();
    private volatile StreamReceipt end;

    StreamReceiver(StreamSession session) {
        this.session = session;
        sealed = PayloadCipher.of(session);
    }

    /** Called once, before anything else. */
    void attach(Subscription attached) {
        subscription = attached;
    }

    void onAvailable(Image image) {
        imageSeen = true;
    }

    void onUnavailable(Image image) {
        imageGone = true;
    }

    /** Returns the session to pass to the sender. */
    public StreamSession session() {
        return session;
    }

    /** Whether the sender has connected. */
    public boolean isConnected() {
        return imageSeen;
    }

    /** Whether the whole stream, including its end, has been received. */
    public boolean ended() {
        return end != null;
    }

    /** Returns the totals received. Until the stream has {@link #ended}, only the polling thread may call this. */
    public StreamReceipt receipt() {
        StreamReceipt complete = end;
        return complete != null ? complete : tally.receipt();
    }

    /** How many frames were refused. */
    public long refused() {
        return refused.get();
    }

    /**
     * Passes received frames to the handler.
     *
     * @param fragmentLimit the most datagram-sized fragments to process
     * @return the number processed; 0 after the end
     * @throws StreamException PEER_GONE or CORRUPT if the stream broke before its end, CLOSED or DRIVER. An
     *     exception from the handler is passed on, and also breaks the stream.
     */
    public int poll(FrameHandler to, int fragmentLimit) {
        if (failure != null) {
            throw failure;
        }
        if (end != null) {
            return 0;
        }
        if (subscription.isClosed()) {
            throw fail(new StreamException(
                    Reason.CLOSED, session + " was closed on this host, or its media driver has stopped"));
        }
        boolean goneBefore = imageGone;
        handler = to;
        int fragments = subscription.controlledPoll(assembler, fragmentLimit);
        if (failure != null) {
            throw failure;
        }
        if (fragments == 0 && end == null && (goneBefore || senderLeft())) {
            throw fail(new StreamException(
                    Reason.PEER_GONE, "the sender of " + session + " went away before the end of the stream"));
        }
        return fragments;
    }

    /** Like {@link #poll}, but sleeps if nothing has arrived. */
    public void pollOrSleep(FrameHandler to, int fragmentLimit, BulkIdle idle) {
        long before = receipt().payloadBytes();
        if (poll(to, fragmentLimit) > 0) {
            idle.moved(receipt().payloadBytes() - before);
        } else {
            idle.idle();
        }
    }

    /** Stops receiving; the sender notices. */
    @Override
    public void close() {
        if (!subscription.isClosed() && end == null && subscription.imageCount() > 0) {
            // Fails if the driver has crashed. The sender then times out.
            CloseHelper.quietClose(() -> subscription.imageAtIndex(0).reject("receiver closed"));
        }
        subscription.close();
    }

    /** Whether the sender has closed the stream and all of its data has been polled. */
    private boolean senderLeft() {
        return subscription.imageCount() > 0 && subscription.imageAtIndex(0).isEndOfStream();
    }

    private Action onMessage(DirectBuffer buffer, int offset, int length, Header header) {
        if (end != null || failure != null) {
            return Action.COMMIT;
        }
        // Aeron would log a handler's exception and continue, so keep it for poll() to throw.
        try {
            return onFrame(buffer, offset, length);
        } catch (RuntimeException e) {
            failure = e;
            return Action.BREAK;
        }
    }

    private Action onFrame(DirectBuffer buffer, int offset, int length) {
        int extraBytes = sealed == null ? 0 : FrameSeal.EXTRA_BYTES;
        boolean sound = frame.wrap(buffer, offset, length, session.token(), extraBytes) == FrameFlyweight.Fault.NONE;
        // An eavesdropper knows the token of an encrypted stream, and can replay its frames.
        DirectBuffer payload = !sound
                ? null
                : sealed == null ? buffer : frame.sequence() < nextSequence ? null : sealed.opened(frame, buffer);
        if (payload == null) {
            refused.incrementAndGet();
            return Action.COMMIT;
        }
        int at = sealed == null ? frame.payloadOffset() : 0;
        if (frame.sequence() != nextSequence) {
            throw new StreamException(
                    Reason.CORRUPT,
                    session + " lost frames: number " + frame.sequence() + " came after " + (nextSequence - 1));
        }
        switch (frame.kind()) {
            case FrameFlyweight.KIND_DATA -> {
                int checksum = frame.checksum();
                int payloadLength = frame.payloadLength() - extraBytes;
                if (!handler.onFrame(payload, at, payloadLength)) {
                    return Action.ABORT;
                }
                tally.add(payloadLength, checksum);
            }
            case FrameFlyweight.KIND_RECEIPT -> handler.onReceipt(FrameFlyweight.receipt(payload, at));
            default -> finish(FrameFlyweight.receipt(payload, at));
        }
        nextSequence++;
        return Action.COMMIT;
    }

    private void finish(StreamReceipt sent) {
        StreamReceipt received = tally.receipt();
        if (!sent.equals(received)) {
            throw new StreamException(
                    Reason.CORRUPT,
                    session + " is corrupt: the sender counted " + sent + ", but the receiver counted " + received);
        }
        end = received;
    }

    private RuntimeException fail(StreamException e) {
        failure = e;
        return e;
    }
}
