package dev.stardust.cluster.stream;

import io.aeron.driver.DataPacketDispatcher;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.media.ReceiveChannelEndpoint;
import io.aeron.driver.media.UdpChannel;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import org.agrona.concurrent.status.AtomicCounter;

/**
 * An Aeron receive endpoint that reads dozens of datagrams in one system call, using UDP GRO where available. It passes
 * consecutive frames to Aeron as one packet.
 */
final class CoalescingReceiver extends ReceiveChannelEndpoint {

    private final SocketOptions options;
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
            SocketOptions options) {
        super(channel, dispatcher, status, context);
        this.options = options;
    }

    @Override
    public void openDatagramChannel(AtomicCounter status) {
        super.openDatagramChannel(status);
        joins = new UdpOffload(options, receiveDatagramChannel).enableCoalescing();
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
}
