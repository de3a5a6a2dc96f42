package dev.stardust.cluster.kv;

import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.channels.UnresolvedAddressException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Probes whether Raft voters are reachable. It connects to each port, half-closes the connection and waits for any
 * reaction. A node reacts even during an election, while its disk is stalled, or if it runs another version. It does
 * not react if it is frozen, stopped or partitioned.
 */
final class ReachabilityProbe {
    private static final long POLL_INTERVAL_NS = TimeUnit.MILLISECONDS.toNanos(1);

    /** The retry interval for a port that refuses connections, whose server may be restarting. */
    private static final RetryPolicy RECONNECT = RetryPolicy.everyMs(200);

    private final String address;
    private SocketChannel channel;
    private boolean halfClosed;
    private boolean answered;
    private long nextNs = System.nanoTime();

    private ReachabilityProbe(String address) {
        this.address = address;
    }

    /**
     * Whether at least {@code needed} of these {@code host:port} addresses respond in time. Blocks until that is known.
     */
    static boolean isAnswered(List<String> addresses, int needed, long withinMs) {
        List<ReachabilityProbe> knocks =
                addresses.stream().map(ReachabilityProbe::new).toList();
        long endNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(withinMs);
        try {
            for (boolean first = true; ; first = false) {
                // Always poll once more after the deadline, so that a pause of this process is not mistaken for
                // unreachable peers.
                boolean last = !first && System.nanoTime() - endNs >= 0;
                if (knocks.stream().filter(ReachabilityProbe::poll).count() >= needed) {
                    return true;
                }
                if (last) {
                    return false;
                }
                LockSupport.parkNanos(POLL_INTERVAL_NS);
            }
        } finally {
            knocks.forEach(ReachabilityProbe::disconnect);
        }
    }

    private boolean poll() {
        try {
            if (channel == null && System.nanoTime() - nextNs >= 0) {
                channel = SocketChannel.open();
                channel.configureBlocking(false);
                int colon = address.lastIndexOf(':');
                channel.connect(new InetSocketAddress(
                        address.substring(0, colon), Integer.parseInt(address.substring(colon + 1))));
            }
            if (!answered && channel != null && channel.finishConnect()) {
                if (!halfClosed) {
                    channel.shutdownOutput();
                    halfClosed = true;
                }
                answered = channel.read(ByteBuffer.allocate(1)) != 0;
            }
            return answered;
        } catch (IOException | UnresolvedAddressException e) {
            disconnect();
            nextNs = System.nanoTime() + RECONNECT.delay().toNanos();
            return false;
        }
    }

    private void disconnect() {
        try {
            if (channel != null) {
                channel.close();
            }
        } catch (IOException e) {
            // Nothing was sent that could be lost.
        }
        channel = null;
        halfClosed = false;
    }
}
