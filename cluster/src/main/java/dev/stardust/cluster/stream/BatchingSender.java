package dev.stardust.cluster.stream;

import io.aeron.driver.MediaDriver;
import io.aeron.driver.NetworkPublication;
import io.aeron.driver.media.SendChannelEndpoint;
import io.aeron.driver.media.UdpChannel;
import io.aeron.protocol.HeaderFlyweight;
import io.aeron.protocol.SetupFlyweight;
import java.io.IOException;
import java.lang.reflect.Field;
import java.net.PortUnreachableException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.util.IdentityHashMap;
import org.agrona.concurrent.status.AtomicCounter;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An Aeron send endpoint that sends dozens of datagrams in one system call, using UDP segmentation offload where
 * available. The datagrams on the wire are the same as without it.
 */
final class BatchingSender extends SendChannelEndpoint {

    private static final Logger LOG = LoggerFactory.getLogger(BatchingSender.class);

    /**
     * DSCP AF11, for bulk data. Linux's priority queues, and switches that honour it, send other packets first, such as
     * lease renewals.
     */
    private static final int BULK_TRAFFIC_CLASS = 0x28;

    private final SocketOptions options;
    private final int datagramBytes;
    private final int batchBytes;
    private final SetupFlyweight setup = new SetupFlyweight();

    /** The latest partial send from each term buffer. */
    private final IdentityHashMap<ByteBuffer, Partial> partials = new IdentityHashMap<>();

    private UdpOffload offload;
    private boolean cuts;

    private record Partial(int from, int sentTo) {}

    BatchingSender(UdpChannel channel, AtomicCounter status, MediaDriver.Context context, SocketOptions options) {
        super(channel, status, context);
        this.options = options;
        datagramBytes = context.mtuLength();
        batchBytes = datagramBytes * Math.min(UdpOffload.MAX_SEGMENTS, StreamSession.MAX_MTU_BYTES / datagramBytes);
    }

    @Override
    public void openDatagramChannel(AtomicCounter status) {
        super.openDatagramChannel(status);
        offload = new UdpOffload(options, sendDatagramChannel);
        offload.forceSendBuffer(AeronDriver.WANTED_SOCKET_BYTES);
        cuts = offload.segmentAt(datagramBytes);
        try {
            sendDatagramChannel.setOption(StandardSocketOptions.IP_TOS, BULK_TRAFFIC_CLASS);
        } catch (IOException e) {
            LOG.info("streams to {} are not marked as bulk traffic: {}", connectAddress, e.getMessage());
        }
    }

    /**
     * Aeron uses one MTU field both for the frame size, which its client has already read, and for the amount per send
     * call. Raising it now enlarges only the latter.
     */
    @Override
    public void registerForSend(NetworkPublication publication) {
        super.registerForSend(publication);
        try {
            Field atOnce = NetworkPublication.class.getDeclaredField("mtuLength");
            atOnce.setAccessible(true);
            if (cuts && atOnce.getInt(publication) == datagramBytes) {
                atOnce.setInt(publication, batchBytes);
            }
        } catch (ReflectiveOperationException e) {
            LOG.info("UDP batching is off, so datagrams are sent one by one: {}", e.toString());
        }
    }

    @Override
    public void unregisterForSend(NetworkPublication publication) {
        super.unregisterForSend(publication);
        partials.clear();
    }

    /**
     * After a partial send, Aeron offers everything again. The part that was sent is then skipped, because it could
     * otherwise take all the space that a full socket buffer frees, again and again.
     */
    @Override
    public int send(ByteBuffer frames) {
        int from = frames.position();
        int to = frames.limit();
        if (to - from <= datagramBytes) {
            fixSetupMtu(frames);
            return sendOne(frames);
        }
        Partial before = partials.remove(frames);
        int at = before != null && before.from() == from ? Math.min(to, before.sentTo()) : from;
        while (at < to) {
            int sent = sendSome(frames.limit(to), at, to);
            if (sent == 0) {
                partials.put(frames, new Partial(from, at));
                break;
            }
            at += sent;
        }
        return at - from;
    }

    /** Puts the real datagram size in a setup frame, because a receiver refuses a size larger than its buffers. */
    private void fixSetupMtu(ByteBuffer frame) {
        if (frame.remaining() == SetupFlyweight.HEADER_LENGTH) {
            setup.wrap(frame, frame.position(), SetupFlyweight.HEADER_LENGTH);
            if (setup.headerType() == HeaderFlyweight.HDR_TYPE_SETUP && setup.mtuLength() == batchBytes) {
                setup.mtuLength(datagramBytes);
            }
        }
    }

    private int sendSome(ByteBuffer frames, int at, int to) {
        int one = Datagrams.end(frames, at, to, datagramBytes);
        int end = cuts ? Datagrams.batchEnd(frames, at, to, datagramBytes) : one;
        if (end == one || !offload.segmentAt(datagramBytes)) {
            return sendOne(frames.limit(one).position(at));
        }
        try {
            return sendDatagramChannel.isConnected()
                    ? sendDatagramChannel.write(frames.limit(end).position(at))
                    : 0;
        } catch (PortUnreachableException e) {
            return 0;
        } catch (IOException e) {
            return sendRefused(frames.limit(one).position(at), e);
        }
    }

    /** Turns segmentation off first. A kernel that cannot segment refuses even a short datagram while it is on. */
    private int sendOne(ByteBuffer datagram) {
        offload.segmentAt(0);
        return super.send(datagram);
    }

    /**
     * Falls back to single datagrams. IPsec, a device without checksum offload or a smaller path MTU can refuse a
     * batch.
     */
    private int sendRefused(ByteBuffer datagram, IOException refusal) {
        int sent = sendOne(datagram);
        if (sent > 0) {
            LOG.info(
                    "UDP batching to {} is off, so datagrams are sent one by one: {}",
                    connectAddress,
                    refusal.getMessage());
            cuts = false;
        }
        return sent;
    }
}
