package dev.stardust.ops.workload.vm;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Networks;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.NetworkRequest;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Lists, inspects, tests and removes cluster networks. */
public record NetworkService(Supplier<StateCache> stateCache, Supplier<HostClient> hostClient) {
    private static final Duration COUNT_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(15);

    public CompletionStage<Networks.Network[]> list() {
        return stateCache.get().shown().thenApply(state -> {
            List<NetworkMember> members = NetworkMember.all(state);
            return state.all(Kind.NETWORKS).keySet().stream()
                    .map(name -> NetworkViews.network(state, name, members, null))
                    .toArray(Networks.Network[]::new);
        });
    }

    public CompletionStage<Networks.Network> get(String name) {
        return stateCache
                .get()
                .shown()
                .thenApply(state ->
                        NetworkViews.network(state, name, NetworkMember.all(state), NetworkViews.hosts(state)));
    }

    public CompletionStage<Named> remove(String name) {
        return stateCache
                .get()
                .change("removing network " + name, state -> NetworkClaims.removeNetwork(state, name, new Named(name)));
    }

    /** Has every living host that has joined the cluster network send test packets to the others. */
    public CompletionStage<Networks.Probe> probe() {
        HostClient hostClient = this.hostClient.get();
        return stateCache.get().shown().thenCompose(state -> {
            int members = NetworkMember.all(state).size();
            Map<String, CompletableFuture<NetworkRequest.Response>> asked = new TreeMap<>();
            for (String host : state.all(Kind.ROUTERS).keySet()) {
                if (members > 0 && state.living().contains(host)) {
                    asked.put(
                            state.hostName(host),
                            hostClient
                                    .<NetworkRequest.Response>ask(
                                            host,
                                            PROBE_TIMEOUT,
                                            "testing the cluster network",
                                            replyTo -> new NetworkRequest(NetworkRequest.Verb.PROBE, "", 0, replyTo))
                                    .toCompletableFuture());
                }
            }
            return CompletableFuture.allOf(asked.values().toArray(CompletableFuture[]::new))
                    .handle((done, anyFailure) -> result(state, members, asked));
        });
    }

    private static Networks.Probe result(
            ClusterState state, int members, Map<String, CompletableFuture<NetworkRequest.Response>> completed) {
        List<String> probed = new ArrayList<>();
        List<Networks.Problem> problems = new ArrayList<>();
        completed.forEach((host, response) -> {
            if (!response.isCompletedExceptionally()) {
                probed.add(host);
            }
            response.handle((result, failure) -> failure == null
                            ? result.problems()
                            : List.of("the test did not finish: " + Causes.text(failure) + ". Check the node's log"))
                    .join()
                    .forEach(message -> problems.add(new Networks.Problem(host, message)));
        });
        return new Networks.Probe(members, NetworkViews.hosts(state), probed, problems);
    }

    /** Returns the count of a VM's refused traffic; null if the VM is not a member, or its host does not respond. */
    static CompletionStage<NetworkRequest.Response> countRefused(HostClient hostClient, ClusterState state, String vm) {
        return NetworkMember.find(state, vm)
                .map(NetworkMember::host)
                .filter(host -> state.living().contains(host))
                .map(host -> hostClient
                        .<NetworkRequest.Response>ask(
                                host,
                                COUNT_TIMEOUT,
                                "counting the refused traffic of " + vm,
                                replyTo -> new NetworkRequest(NetworkRequest.Verb.COUNT_REFUSED, vm, 0, replyTo))
                        .exceptionally(failure -> null))
                .orElseGet(() -> CompletableFuture.completedStage(null));
    }
}
