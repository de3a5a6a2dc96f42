package dev.stardust.ops.node;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.vm.state.ClusterState;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Queries the other nodes of the cluster over HTTP, which works even when Raft and the actor system are down. Calls
 * block.
 */
record Peers(ClusterSession session, NodeKeys keys) {
    private static final long ANSWER_S = 6;

    /** A node that responded. */
    record Peer(String host, String address, Clusters.Standing standing) {}

    /** Returns the API addresses of the other hosts, by host id. */
    Map<String, String> others(ClusterState state) {
        Map<String, String> all = new TreeMap<>();
        state.hosts()
                .forEach((id, host) ->
                        all.put(id, host.address().host() + ":" + host.address().httpPort()));
        all.remove(session.identity().hostId());
        return all;
    }

    /** Like {@link #others(ClusterState)} for this node's cluster state, with the new addresses that are not registered yet. */
    Map<String, String> others() {
        Map<String, String> all = session.addresses().all();
        all.remove(session.identity().hostId());
        return all;
    }

    /** Returns the hosts that respond to this node's usual client. */
    List<Peer> responding(Map<String, String> hosts) {
        return responding(hosts, keys::client);
    }

    /** Returns the hosts that respond to the given clients with the expected host id and cluster. */
    List<Peer> responding(Map<String, String> hosts, Function<String, ApiClient> clients) {
        Identity self = session.identity();
        List<CompletableFuture<Peer>> asked = hosts.entrySet().stream()
                .map(host -> inBackground(() -> new Peer(
                                host.getKey(),
                                host.getValue(),
                                clients.apply(host.getValue())
                                        .askWith("host=" + self.hostId(), Clusters.STANDING, null)))
                        .completeOnTimeout(null, ANSWER_S, TimeUnit.SECONDS)
                        .exceptionally(failure -> ifRemoved(host, failure)))
                .toList();
        List<Peer> found = asked.stream()
                .map(CompletableFuture::join)
                .filter(peer -> peer != null
                        && peer.host().equals(peer.standing().host())
                        && self.cluster().equals(peer.standing().cluster()))
                .toList();
        // A node that was down may not know the keys of the hosts that it must follow.
        if (session.stateCacheWithQuorum().isEmpty()) {
            found.forEach(peer -> FileTask.done(() -> {
                keys.admitted.update(peer.standing().admitted());
                return null;
            }));
        }
        return found;
    }

    /** Returns whether a node of 0.3 or earlier responds at an address. 0.1a lacks the request, and the others omit the addresses. */
    boolean respondsAsOld(String address) {
        return inBackground(() -> keys.client(address)
                                .askWith("host=" + session.identity().hostId(), Clusters.STANDING, null)
                                .addresses()
                        == null)
                .completeOnTimeout(false, ANSWER_S, TimeUnit.SECONDS)
                .exceptionally(failure ->
                        Causes.of(failure) instanceof CliException e && e.exitCode() == CliException.NOT_FOUND)
                .join();
    }

    /** A host that has shut this one out reports nothing else. Returns null for any other failure. */
    private Peer ifRemoved(Map.Entry<String, String> host, Throwable failure) {
        return Causes.of(failure) instanceof CliException e && e.detail().kind() == ErrorDetail.Kind.HOST_REMOVED
                ? new Peer(
                        host.getKey(),
                        host.getValue(),
                        new Clusters.Standing(host.getKey(), session.identity().cluster(), 0, 0, false, true))
                : null;
    }

    /** Runs a request on its own thread, so that a slow host does not delay the others. */
    static <T> CompletableFuture<T> inBackground(Supplier<T> question) {
        return CompletableFuture.supplyAsync(question, Background.shared().executor("peer"));
    }
}
