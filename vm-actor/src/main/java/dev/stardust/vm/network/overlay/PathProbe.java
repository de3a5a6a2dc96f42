package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;

import dev.stardust.vm.network.NetworkNamespace;
import dev.stardust.vm.network.overlay.dns.NameServer;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.RouterEntry;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Finds the largest packet that reaches each other host's router through the tunnel. */
final class PathProbe {
    private static final int HEADER_BYTES = 28;
    private static final int SMALL_BYTES = 100;
    private static final int ROUND_MS = 400;

    /**
     * The first rounds repeat the full size. A busy host may be slow, and WireGuard repeats a handshake only after 5 s.
     * Together with the bisection, they must fit into the 15 s that the caller waits.
     */
    private static final int FULL_SIZE_ROUNDS = 16;

    /** The largest size that arrived, and the smallest that did not. */
    private static final class Search {
        int good;
        int bad;

        Search(int fullSize) {
            bad = fullSize + 1;
        }

        boolean isDone() {
            return bad - good <= 1 || bad <= SMALL_BYTES;
        }
    }

    private PathProbe() {}

    /** Returns a problem for each living host that does not get full-size packets. */
    static List<String> run(RouterPlan plan, NetworkNamespace router, ClusterState state) throws IOException {
        int overhead = Tunnel.overhead(plan.isEncrypted());
        int fullSize = plan.pathMtu() - overhead;
        Map<InetAddress, Search> searches = new HashMap<>();
        Map<String, RouterEntry> peers = new TreeMap<>(plan.peers());
        peers.keySet().retainAll(state.living());
        for (RouterEntry peer : peers.values()) {
            searches.put(address(plan, peer), new Search(fullSize));
        }
        try (DatagramSocket socket = router.open(DatagramSocket::new)) {
            socket.setSoTimeout(ROUND_MS);
            for (int round = 1; !searches.values().stream().allMatch(Search::isDone); round++) {
                probe(socket, searches, round <= FULL_SIZE_ROUNDS ? fullSize : 0, round >= FULL_SIZE_ROUNDS);
            }
        }
        List<String> problems = new ArrayList<>();
        for (Map.Entry<String, RouterEntry> host : peers.entrySet()) {
            RouterEntry peer = host.getValue();
            int largest = searches.get(address(plan, peer)).good;
            String path = "from " + state.hostName(plan.self()) + " to " + state.hostName(host.getKey());
            if (largest == 0) {
                problems.add("the cluster network gets no reply " + path + ". Open UDP port " + peer.port() + " on "
                        + peer.address() + " and UDP port " + plan.own().port() + " on "
                        + plan.own().address()
                        + ", for example with 'ufw allow " + peer.port() + "/udp'");
            } else if (largest < fullSize) {
                problems.add("the path " + path + " drops packets of more than " + (largest + overhead)
                        + " bytes, but the hosts assume an MTU of " + plan.pathMtu()
                        + ". Correct the path, or restart one of the nodes with --mtu " + (largest + overhead));
            }
        }
        return problems;
    }

    private static InetAddress address(RouterPlan plan, RouterEntry peer) throws IOException {
        return InetAddress.getByName(text(plan.subnet().router(peer.slot())));
    }

    /** @param fixedSize the size to send, or 0 to bisect */
    private static void probe(
            DatagramSocket socket, Map<InetAddress, Search> searches, int fixedSize, boolean lossCounts)
            throws IOException {
        Map<InetAddress, Integer> sent = new HashMap<>();
        for (Map.Entry<InetAddress, Search> peer : searches.entrySet()) {
            Search search = peer.getValue();
            if (!search.isDone()) {
                int size = fixedSize > 0 ? fixedSize : search.good == 0 ? SMALL_BYTES : (search.good + search.bad) / 2;
                byte[] payload =
                        ByteBuffer.allocate(size - HEADER_BYTES).putInt(size).array();
                for (int copy = 0; copy < 2; copy++) {
                    socket.send(new DatagramPacket(payload, payload.length, peer.getKey(), NameServer.ECHO_PORT));
                }
                sent.put(peer.getKey(), size);
            }
        }
        DatagramPacket reply = new DatagramPacket(new byte[Integer.BYTES], Integer.BYTES);
        try {
            while (!sent.isEmpty()) {
                socket.receive(reply);
                int size = ByteBuffer.wrap(reply.getData()).getInt();
                if (sent.remove(reply.getAddress(), size)) {
                    searches.get(reply.getAddress()).good = size;
                }
            }
        } catch (SocketTimeoutException e) {
            if (lossCounts) {
                sent.forEach((peer, size) -> searches.get(peer).bad = size);
            }
        }
    }
}
