package dev.stardust.cluster.stream;

import java.nio.channels.DatagramChannel;
import org.agrona.UnsafeApi;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enables Linux UDP segmentation and receive offload on one socket, so that dozens of datagrams need only one system
 * call and one pass through the network stack. See udp(7). Also enlarges its buffers.
 */
final class UdpOffload {

    /** The kernel's limit on segments per call. */
    static final int MAX_SEGMENTS = 64;

    private static final Logger LOG = LoggerFactory.getLogger(UdpOffload.class);
    private static final int SOL_SOCKET = 1;
    private static final int SO_SNDBUFFORCE = 32;
    private static final int SO_RCVBUFFORCE = 33;
    private static final int SOL_UDP = 17;
    private static final int UDP_SEGMENT = 103;
    private static final int UDP_GRO = 104;

    private final SocketOptions options;
    private final int fd;
    private int cutAt;

    UdpOffload(SocketOptions options, DatagramChannel channel) {
        this.options = options;
        fd = descriptor(channel);
    }

    private static int descriptor(DatagramChannel channel) {
        try {
            return UnsafeApi.getInt(
                    channel, UnsafeApi.objectFieldOffset(channel.getClass().getDeclaredField("fdVal")));
        } catch (NoSuchFieldException e) {
            LOG.info("UDP batching is off, because this JVM does not expose socket descriptors");
            return -1;
        }
    }

    /** Sets the segment size for later writes, and returns whether it is in effect. 0 turns segmentation off. */
    boolean segmentAt(int bytes) {
        if (bytes != cutAt && fd >= 0 && options.set(fd, SOL_UDP, UDP_SEGMENT, bytes)) {
            cutAt = bytes;
        }
        return bytes == cutAt;
    }

    /** Exceeds net.core.wmem_max, which is often only 208 KiB. Has no effect without CAP_NET_ADMIN. */
    void forceSendBuffer(int bytes) {
        if (fd >= 0) {
            options.set(fd, SOL_SOCKET, SO_SNDBUFFORCE, bytes);
        }
    }

    /** The same for net.core.rmem_max. */
    void forceReceiveBuffer(int bytes) {
        if (fd >= 0) {
            options.set(fd, SOL_SOCKET, SO_RCVBUFFORCE, bytes);
        }
    }

    /** Lets one read return several datagrams from one sender, and returns whether that is in effect. */
    boolean enableCoalescing() {
        return fd >= 0 && options.set(fd, SOL_UDP, UDP_GRO, 1);
    }
}
