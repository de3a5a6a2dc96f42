package dev.stardust.cluster.stream;

import io.aeron.driver.DataPacketDispatcher;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.media.ImageConnection;
import io.aeron.driver.media.ReceiveChannelEndpoint;
import io.aeron.driver.media.UdpChannel;
import io.aeron.protocol.DataHeaderFlyweight;
import io.aeron.protocol.HeaderFlyweight;
import io.aeron.protocol.StatusMessageFlyweight;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import org.agrona.concurrent.NanoClock;
import org.agrona.concurrent.UnsafeBuffer;
import org.agrona.concurrent.status.AtomicCounter;

/**
 * An Aeron receive endpoint that reads dozens of datagrams in one system call, using UDP GRO where available. It passes
 * consecutive frames to Aeron as one packet. It also connects each stream's {@link IncomingFlow} to the socket.
 */
final class CoalescingReceiver extends ReceiveChannelEndpoint {

    private final SocketOptions options;
    private final IncomingFlows flows;
    private final NanoClock clock;
    private final ByteBuffer statusBytes = ByteBuffer.allocateDirect(StatusMessageFlyweight.HEADER_LENGTH + Long.BYTES);
    private final StatusMessageFlyweight status = new StatusMessageFlyweight(statusBytes);
    private boolean joins;

    /** Between position and limit: data that the kernel coalesced, but that Aeron must get as separate packets. */
    private final ByteBuffer rest =
            ByteBuffer.allocateDirect(StreamSession.MAX_MTU_BYTES).limit(0);

    private InetSocketAddress sender;

    CoalescingReceiver(
            UdpChannel channel,
            DataPacketDispatcher dispatcher,
            AtomicCounter status,
            MediaDriver.Context context,
            SocketOptions options,
            IncomingFlows flows) {
        super(channel, dispatcher, status, context);
        this.options = options;
        this.flows = flows;
        clock = context.receiverCachedNanoClock();
    }

    @Override
    public void openDatagramChannel(AtomicCounter status) {
        super.openDatagramChannel(status);
        UdpOffload offload = new UdpOffload(options, receiveDatagramChannel);
        offload.forceReceiveBuffer(AeronDriver.WANTED_SOCKET_BYTES);
        joins = offload.enableCoalescing();
    }

    @Override
    public InetSocketAddress receive(ByteBuffer packet) {
        if (rest.hasRemaining()) {
            int length = Datagrams.runEnd(rest, rest.position(), rest.limit()) - rest.position();
            packet.clear().put(0, rest, rest.position(), length).position(length);
            rest.position(rest.position() + length);
            return sender;
        }
        sender = super.receive(packet);
        int length = packet.position();
        int end = joins && sender != null ? Datagrams.runEnd(packet, 0, length) : length;
        if (end < length) {
            rest.clear().put(0, packet, end, length - end).limit(length - end);
            packet.position(end);
        }
        return sender;
    }

    @Override
    public int onDataPacket(
            DataHeaderFlyweight header, UnsafeBuffer packet, int length, InetSocketAddress source, int transportIndex) {
        IncomingFlow flow = flows.find(header.sessionId(), header.streamId());
        if (flow != null && length >= DataHeaderFlyweight.HEADER_LENGTH) {
            boolean heartbeat = DataHeaderFlyweight.isHeartbeat(packet, length);
            flow.onPacket(
                    header.termId(),
                    header.termOffset(),
                    heartbeat ? 0 : Datagrams.streamBytes(packet.byteBuffer(), length),
                    heartbeat ? 0 : length,
                    clock.nanoTime());
        }
        return super.onDataPacket(header, packet, length, source, transportIndex);
    }

    @Override
    public void sendNakMessage(
            ImageConnection[] to, int sessionId, int streamId, int termId, int termOffset, int length) {
        IncomingFlow.Naks naks =
                (term, offset, bytes) -> super.sendNakMessage(to, sessionId, streamId, term, offset, bytes);
        IncomingFlow flow = flows.find(sessionId, streamId);
        if (flow == null) {
            naks.send(termId, termOffset, length);
        } else {
            flow.requestMissing(termId, termOffset, length, clock.nanoTime(), naks);
        }
    }

    /**
     * Adds the pacing rate to status messages as application-specific feedback, which senders without {@link
     * OutgoingFlow} ignore.
     */
    @Override
    protected void send(ByteBuffer frame, int length, ImageConnection[] to) {
        if (length == StatusMessageFlyweight.HEADER_LENGTH) {
            statusBytes.clear().put(0, frame, 0, length);
            IncomingFlow flow = flows.find(status.sessionId(), status.streamId());
            if (flow != null && status.headerType() == HeaderFlyweight.HDR_TYPE_SM) {
                status.groupTag(flow.pacingBytesPerSecond());
                super.send(statusBytes, statusBytes.capacity(), to);
                return;
            }
        }
        super.send(frame, length, to);
    }
}
