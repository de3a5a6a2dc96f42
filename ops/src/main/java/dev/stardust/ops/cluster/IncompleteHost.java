package dev.stardust.ops.cluster;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.RaftSettings;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;

/**
 * A node that is only partly in the cluster: it has a reserved host name or is a Raft peer, but has no host entry.
 * Either it is joining, or its join or leave was interrupted.
 *
 * @param name the name that is reserved for it, else its id
 * @param address host:port of its API; empty until it is a Raft peer
 * @param joining whether its name is still reserved
 */
public record IncompleteHost(String id, String name, String address, boolean joining) {
    /** Returns all incomplete hosts, sorted by id. */
    public static List<IncompleteHost> all(ClusterState state, List<RaftSettings.Peer> peers) {
        Map<String, IncompleteHost> found = new TreeMap<>();
        peers.forEach(peer -> found.put(peer.id(), new IncompleteHost(peer.id(), peer.id(), apiOf(peer), false)));
        state.all(Kind.HOST_NAMES)
                .forEach((name, id) -> found.put(
                        id,
                        new IncompleteHost(
                                id,
                                name.isEmpty() ? id : name,
                                found.containsKey(id) ? found.get(id).address : "",
                                true)));
        found.keySet().removeAll(state.hosts().keySet());
        return List.copyOf(found.values());
    }

    private static String apiOf(RaftSettings.Peer peer) {
        int colon = peer.address().lastIndexOf(':');
        int port = Integer.parseInt(peer.address().substring(colon + 1));
        HostAddress ports = HostAddress.ofPortBase(peer.address().substring(0, colon), Settings.DEFAULT_PORT_BASE);
        return ports.host() + ":" + (port - ports.raftPort() + ports.httpPort());
    }

    /** Frees its name and its place in Raft. It is marked as removed first, so that a node that still runs cannot complete its join. */
    public CompletionStage<Void> remove(StateCache stateCache, RaftKvStore kvStore) {
        return stateCache
                .change("removing host " + name, state -> {
                    if (state.hosts().containsKey(id)) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "cannot remove host " + name
                                        + ": it has just completed its join. See 'stardust node ls'.");
                    }
                    return new Change<>(
                            List.of(state.unchanged(Kind.HOSTS, id)),
                            List.of(Kind.REMOVED.put(id, name), new Op.LeaseEnd(HostNames.leaseOf(id), "removed")),
                            List.copyOf(state.living()));
                })
                .thenCompose(heirs -> kvStore.removePeer(id, heirs));
    }
}
