package dev.stardust.ops.member;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.registry.RaftSettings;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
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
    public static List<IncompleteHost> all(Picture picture, List<RaftSettings.Peer> peers) {
        Map<String, IncompleteHost> found = new TreeMap<>();
        peers.forEach(peer -> found.put(peer.id(), new IncompleteHost(peer.id(), peer.id(), apiOf(peer), false)));
        picture.all(Kind.HOST_NAMES)
                .forEach((name, id) -> found.put(
                        id,
                        new IncompleteHost(
                                id,
                                name.isEmpty() ? id : name,
                                found.containsKey(id) ? found.get(id).address : "",
                                true)));
        found.keySet().removeAll(picture.hosts().keySet());
        return List.copyOf(found.values());
    }

    private static String apiOf(RaftSettings.Peer peer) {
        int colon = peer.address().lastIndexOf(':');
        int port = Integer.parseInt(peer.address().substring(colon + 1));
        HostAddress ports = HostAddress.ofPortBase(peer.address().substring(0, colon), Settings.DEFAULT_PORT_BASE);
        return ports.host() + ":" + (port - ports.raftPort() + ports.httpPort());
    }

    /** Frees its name and its place in Raft. It is marked as removed first, so that a node that still runs cannot complete its join. */
    CompletionStage<Void> remove(Catalog catalog, RaftRegistry registry) {
        return catalog.change("removing host " + name, picture -> {
                    if (picture.hosts().containsKey(id)) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "cannot remove host " + name
                                        + ": it has just completed its join. See 'stardust node ls'.");
                    }
                    return new Change<>(
                            List.of(picture.unchanged(Kind.HOSTS, id)),
                            List.of(Kind.REMOVED.put(id, name), new Op.LeaseEnd(HostNames.leaseOf(id), "removed")),
                            List.copyOf(picture.living()));
                })
                .thenCompose(heirs -> registry.removePeer(id, heirs));
    }
}
