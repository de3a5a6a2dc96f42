package dev.stardust.cluster.stream;

import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;

/**
 * Computes the largest UDP payload to send to other hosts without IP fragmentation. Some routers and tunnels drop
 * fragments.
 */
public final class DatagramSize {
    /** The MTU of Ethernet and most network paths. */
    public static final int USUAL_MTU = 1500;

    /** The minimum that IPv4 guarantees. */
    public static final int MIN_MTU = 576;

    /** The MTU of jumbo frames. */
    public static final int MAX_MTU = 9000;

    /** The IPv6 and UDP headers. The IPv4 header is smaller. */
    private static final int HEADERS_BYTES = 40 + 8;

    /** The alignment of Aeron's frames. */
    private static final int ALIGNMENT = 32;

    private DatagramSize() {}

    /**
     * Returns the largest payload, for Aeron.
     *
     * @param address this host's address, which others send to
     * @param mtu the path MTU to the other hosts; the local interface's MTU is used if it is smaller
     */
    public static int of(InetAddress address, int mtu) throws IOException {
        if (address.isLoopbackAddress()) {
            return StreamTransport.DEFAULT_MTU_BYTES; // All nodes are on this host.
        }
        return payload(mtuAt(address, mtu));
    }

    /** Returns the path MTU, or that of the interface with this address if it is smaller. */
    public static int mtuAt(InetAddress address, int pathMtu) throws IOException {
        NetworkInterface own = NetworkInterface.getByInetAddress(address);
        return own == null ? pathMtu : Math.min(pathMtu, own.getMTU());
    }

    static int payload(int mtu) {
        return (Math.max(mtu, MIN_MTU) - HEADERS_BYTES) / ALIGNMENT * ALIGNMENT;
    }
}
