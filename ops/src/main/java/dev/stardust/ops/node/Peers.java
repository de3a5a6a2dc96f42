package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;

/** The other nodes of a cluster by HTTP, which works also where registry and actors do not. Calls block. */
record Peers(Seat seat, NodeKeys keys) {
    private static final long ANSWER_S = 6;

    /** A node that answers. */
    record Peer(String host, String address, Clusters.Standing standing) {}

    /** Addresses of the other hosts' APIs, by their ids. */
    Map<String, String> others(Picture picture) {
        Map<String, String> all = new TreeMap<>();
        picture.hosts()
                .forEach((id, host) ->
                        all.put(id, host.address().host() + ":" + host.address().httpPort()));
        all.remove(seat.identity().hostId());
        return all;
    }

    /** Those of them that answer as this node speaks. */
    List<Peer> answering(Map<String, String> hosts) {
        return answering(hosts, keys::client);
    }

    /** Those of them that answer such a client, as the hosts that they were. */
    List<Peer> answering(Map<String, String> hosts, Function<String, ApiClient> clients) {
        Identity self = seat.identity();
        List<CompletableFuture<Peer>> asked = hosts.entrySet().stream()
                .map(host -> meanwhile(() -> new Peer(
                                host.getKey(),
                                host.getValue(),
                                clients.apply(host.getValue())
                                        .askWith("host=" + self.hostId(), Clusters.STANDING, null)))
                        .completeOnTimeout(null, ANSWER_S, TimeUnit.SECONDS)
                        .exceptionally(silent -> null))
                .toList();
        return asked.stream()
                .map(CompletableFuture::join)
                .filter(peer -> peer != null
                        && peer.host().equals(peer.standing().host())
                        && self.cluster().equals(peer.standing().cluster()))
                .toList();
    }

    /** Asks on a thread of its own, so that one who is slow holds up no other. */
    static <T> CompletableFuture<T> meanwhile(Supplier<T> question) {
        return CompletableFuture.supplyAsync(
                question, task -> Daemons.named("peer").newThread(task).start());
    }
}
