package dev.stardust.ops.node;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.util.List;
import java.util.Map;

/**
 * Asks the other hosts, while a node starts, whether it was removed from the cluster. Its own copy of the cluster state
 * never receives the removal, so the node would otherwise retry forever. The same responses show which addresses have changed.
 */
final class RemovalWatch implements AutoCloseable {
    private static final long POLL_MS = 300;

    private final ClusterSession session;
    private final Peers peers;
    private final Lane lane = Background.shared().lane("removal");

    RemovalWatch(ClusterSession seat, NodeKeys keys) {
        this.session = seat;
        peers = new Peers(seat, keys);
        lane.every(POLL_MS, "checking whether this host was removed", this::poll);
    }

    private void poll() {
        Map<String, String> others = peers.others();
        List<Peers.Peer> answering = peers.responding(others);
        if (answering.stream().anyMatch(peer -> peer.standing().removed())) {
            session.handleRemoval();
            close();
        } else if (new AddressExchange(session, peers.keys()).compareWith(others, answering)
                && session.formerAddress().isEmpty()
                && answering.stream().anyMatch(peer -> peer.standing().member())) {
            close();
        }
    }

    @Override
    public void close() {
        lane.shutdown();
    }
}
