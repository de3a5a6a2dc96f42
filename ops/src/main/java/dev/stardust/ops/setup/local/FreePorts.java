package dev.stardust.ops.setup.local;

import dev.stardust.cluster.background.Background;
import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.StandardSocketOptions;
import java.nio.channels.DatagramChannel;
import java.util.concurrent.ThreadLocalRandom;

/** Finds free loopback ports for nodes on this machine. */
public final class FreePorts {
    /** The distance between the port bases of two nodes. */
    public static final int PORTS_PER_NODE = 10;

    /** The last of them is the tunnel of the cluster network. */
    private static final int PORTS_IN_USE = 5;

    /** Below the kernel's ephemeral port range, which starts at 32768. */
    private static final int FIRST_PORT_BASE = 17_700;

    private static final int PORT_BASE_STEP = 100;
    private static final int PORT_BASES = 140;

    private static final long CLAIM_MS = 60_000;

    private FreePorts() {}

    /**
     * Returns a port base at which all ports of {@code nodes} nodes are free now. Other searches, also in other
     * processes, skip it while the nodes start.
     */
    public static int findBase(int nodes) {
        int first = ThreadLocalRandom.current().nextInt(PORT_BASES);
        for (int n = 0; n < PORT_BASES; n++) {
            int base = FIRST_PORT_BASE + (first + n) % PORT_BASES * PORT_BASE_STEP;
            if (claim(base) && free(base, nodes)) {
                return base;
            }
        }
        throw new IllegalStateException("no free ports at or above " + FIRST_PORT_BASE);
    }

    /** Binds the last port of the range, which no node uses, for a while. */
    private static boolean claim(int base) {
        try {
            DatagramSocket marker = new DatagramSocket(base + PORT_BASE_STEP - 1, InetAddress.getLoopbackAddress());
            Background.shared().after("port-claim", CLAIM_MS, marker::close);
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    private static boolean free(int base, int nodes) {
        for (int node = 0; node < nodes; node++) {
            for (int port = base + node * PORTS_PER_NODE; port < base + node * PORTS_PER_NODE + PORTS_IN_USE; port++) {
                InetSocketAddress address = new InetSocketAddress(InetAddress.getLoopbackAddress(), port);
                try (ServerSocket tcp = new ServerSocket();
                        DatagramChannel udp = DatagramChannel.open()) {
                    tcp.setOption(StandardSocketOptions.SO_REUSEADDR, true);
                    tcp.bind(address);
                    udp.bind(address);
                } catch (IOException e) {
                    return false;
                }
            }
        }
        return true;
    }
}
