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
import java.nio.ByteBuffer;
import org.agrona.concurrent.status.AtomicCounter;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Sends dozens of datagrams by one call where the kernel can. On the wire they are those that Aeron would send one by one. */
final class BatchingSender extends SendChannelEndpoint {

    private static final Logger LOG = LoggerFactory.getLogger(BatchingSender.class);

    private final SocketOptions options;
    private final int datagramBytes;
    private final int batchBytes;
    private final SetupFlyweight setup = new SetupFlyweight();
    private UdpOffload offload;
    private boolean cuts;

    BatchingSender(UdpChannel channel, AtomicCounter status, MediaDriver.Context context, SocketOptions options) {
        super(channel, status, context);
        this.options = options;
        datagramBytes = context.mtuLength();
        batchBytes = datagramBytes * Math.min(UdpOffload.MOST_DATAGRAMS, StreamSession.MAX_MTU_BYTES / datagramBytes);
    }

    @Override
    public void openDatagramChannel(AtomicCounter status) {
        super.openDatagramChannel(status);
        offload = new UdpOffload(options, sendDatagramChannel);
        cuts = offload.cutAt(datagramBytes);
    }

    /** Aeron has one number for the size of frames, which its client has been given, and for how much it hands over at once. */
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
            LOG.info("datagrams go one by one: {}", e.toString());
        }
    }

    /** What is short of all is sent again, which does no harm. */
    @Override
    public int send(ByteBuffer frames) {
        int from = frames.position();
        int to = frames.limit();
        if (to - from <= datagramBytes) {
            tellDatagramSize(frames);
            return sendOne(frames);
        }
        int at = from;
        while (at < to) {
            int sent = sendSome(frames.limit(to), at, to);
            if (sent == 0) {
                break;
            }
            at += sent;
        }
        return at - from;
    }

    /** A receiver refuses a stream whose datagrams are said to be larger than its buffers. */
    private void tellDatagramSize(ByteBuffer frame) {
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
        if (end == one || !offload.cutAt(datagramBytes)) {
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

    /** A kernel that cannot cut refuses even a short datagram while it is told to. */
    private int sendOne(ByteBuffer datagram) {
        offload.cutAt(0);
        return super.send(datagram);
    }

    /** IPsec, a device without checksums of its own, or a way that takes smaller packets, refuses a batch and takes a datagram. */
    private int sendRefused(ByteBuffer datagram, IOException refusal) {
        int sent = sendOne(datagram);
        if (sent > 0) {
            LOG.info("datagrams to {} go one by one: {}", connectAddress, refusal.getMessage());
            cuts = false;
        }
        return sent;
    }
}
