package dev.stardust.cluster.stream;

import io.aeron.driver.MediaDriver;
import io.aeron.driver.UnicastFlowControl;
import io.aeron.driver.media.UdpChannel;
import io.aeron.logbuffer.LogBufferDescriptor;
import io.aeron.protocol.StatusMessageFlyweight;
import java.net.InetSocketAddress;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.agrona.CloseHelper;
import org.agrona.concurrent.status.AtomicCounter;
import org.agrona.concurrent.status.CountersManager;

/**
 * The Aeron flow control of one outgoing stream. It paces the stream at the rate that the receiver asks for, because a
 * whole window at once would overflow the queue of a long link. It also publishes the receiver's position in a counter,
 * for {@link StreamSender#isTaken}. Used only by the driver's thread.
 */
final class OutgoingFlow extends UnicastFlowControl {
    /** The type of the counter, whose registration id is the publication's. Aeron reserves the types below 1000. */
    static final int CONSUMED_COUNTER = 1001;

    /** A burst covers the driver's sleep between two sends. */
    private static final long BURST_NS = TimeUnit.MILLISECONDS.toNanos(4);

    /** Holds the largest datagram. */
    static final int MIN_BURST_BYTES = 64 << 10;

    /** No link is this fast, so a faster stream needs no pacing. */
    private static final long UNPACED_BYTES_PER_SECOND = 1L << 30;

    private static final long LONGEST_WAIT_NS = TimeUnit.SECONDS.toNanos(1);

    private static final long NEARBY_RTT_MS = 2;

    private final Consumer<Boolean> onNearby;
    private boolean measured;
    private boolean nearby;
    private AtomicCounter consumed;
    private long receiverLimit;
    private long bytesPerSecond;
    private long pacedLimit;
    private long pacedNs;

    /** @param onNearby receives whether the round trip to the receiver is short, whenever that becomes known */
    OutgoingFlow(Consumer<Boolean> onNearby) {
        this.onNearby = onNearby;
    }

    @Override
    public void initialize(
            MediaDriver.Context context,
            CountersManager counters,
            UdpChannel channel,
            int streamId,
            int sessionId,
            long registrationId,
            int initialTermId,
            int termBytes) {
        super.initialize(context, counters, channel, streamId, sessionId, registrationId, initialTermId, termBytes);
        consumed = counters.newCounter("consumed position of stream " + streamId, CONSUMED_COUNTER);
        counters.setCounterRegistrationId(consumed.id(), registrationId);
    }

    @Override
    public long onStatusMessage(
            StatusMessageFlyweight status,
            InetSocketAddress receiver,
            long senderLimit,
            int initialTermId,
            int positionBitsToShift,
            long nowNs) {
        long position = LogBufferDescriptor.computePosition(
                status.consumptionTermId(), status.consumptionTermOffset(), positionBitsToShift, initialTermId);
        consumed.proposeMaxRelease(position);
        receiverLimit = Math.max(receiverLimit, position + status.receiverWindowLength());
        long rate = status.asfLength() == Long.BYTES ? status.groupTag() : 0;
        if (rate > 0 && !nearby) {
            // The rate is the window divided by the round-trip time.
            nearby = status.receiverWindowLength() * 1000L / NEARBY_RTT_MS <= rate;
            if (nearby || !measured) {
                onNearby.accept(nearby);
            }
            measured = true;
        }
        bytesPerSecond = rate > 0 && rate < UNPACED_BYTES_PER_SECOND ? rate : 0;
        return bytesPerSecond == 0 ? receiverLimit : senderLimit;
    }

    @Override
    public long onIdle(long nowNs, long senderLimit, long senderPosition, boolean endOfStream) {
        if (bytesPerSecond == 0) {
            return senderLimit;
        }
        long burst = Math.max(MIN_BURST_BYTES, bytesIn(BURST_NS));
        long elapsedNs = Math.min(nowNs - pacedNs, LONGEST_WAIT_NS);
        long earned = bytesIn(elapsedNs);
        // Whole batches cost less CPU than single datagrams, but a very slow stream never earns one.
        if (earned >= burst / 4 || elapsedNs == LONGEST_WAIT_NS) {
            pacedNs = nowNs;
            // Padding can put the position past the limit. It does not use the link, so it is free.
            pacedLimit = Math.min(Math.max(pacedLimit, senderPosition) + earned, senderPosition + burst);
        }
        return Math.min(receiverLimit, pacedLimit);
    }

    private long bytesIn(long ns) {
        return bytesPerSecond * ns / TimeUnit.SECONDS.toNanos(1);
    }

    @Override
    public void close() {
        CloseHelper.close(consumed);
    }
}
