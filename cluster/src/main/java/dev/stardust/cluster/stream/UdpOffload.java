package dev.stardust.cluster.stream;

import java.nio.channels.DatagramChannel;
import org.agrona.UnsafeApi;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Has Linux cut and join the datagrams of one socket, so that dozens take one call and one walk through its network code: udp(7). */
final class UdpOffload {

    /** The kernel cuts no more out of one call. */
    static final int MOST_DATAGRAMS = 64;

    private static final Logger LOG = LoggerFactory.getLogger(UdpOffload.class);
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
            LOG.info("datagrams go one by one, since this Java does not tell the descriptor of a socket");
            return -1;
        }
    }

    /** Whether what is written from now on leaves in datagrams of so many bytes; 0 for in one. */
    boolean cutAt(int bytes) {
        if (bytes != cutAt && fd >= 0 && options.set(fd, SOL_UDP, UDP_SEGMENT, bytes)) {
            cutAt = bytes;
        }
        return bytes == cutAt;
    }

    /** Whether one read may give several datagrams of one sender from now on. */
    boolean join() {
        return fd >= 0 && options.set(fd, SOL_UDP, UDP_GRO, 1);
    }
}
