package dev.stardust.ops.vm;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Networks;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.NetworkRequest;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.NetworkClaims;
import dev.stardust.vm.catalog.NetworkMember;
import dev.stardust.vm.catalog.Picture;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Lists, inspects, tests and removes cluster networks. */
public record NetworkService(Supplier<Catalog> catalog, Supplier<HostDesk> hostDesk) {
    private static final Duration COUNT_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(15);

    public CompletionStage<Networks.Network[]> list() {
        return catalog.get().shown().thenApply(picture -> {
            List<NetworkMember> members = NetworkMember.all(picture);
            return picture.all(Kind.NETWORKS).keySet().stream()
                    .map(name -> NetworkViews.network(picture, name, members, null))
                    .toArray(Networks.Network[]::new);
        });
    }

    public CompletionStage<Networks.Network> get(String name) {
        return catalog.get()
                .shown()
                .thenApply(picture ->
                        NetworkViews.network(picture, name, NetworkMember.all(picture), NetworkViews.hosts(picture)));
    }

    public CompletionStage<Named> remove(String name) {
        return catalog.get()
                .change(
                        "removing network " + name,
                        picture -> NetworkClaims.removeNetwork(picture, name, new Named(name)));
    }

    /** Has every living host that has joined the cluster network send test packets to the others. */
    public CompletionStage<Networks.Probe> probe() {
        HostDesk hostDesk = this.hostDesk.get();
        return catalog.get().shown().thenCompose(picture -> {
            int members = NetworkMember.all(picture).size();
            Map<String, CompletableFuture<NetworkRequest.Response>> asked = new TreeMap<>();
            for (String host : picture.all(Kind.ROUTERS).keySet()) {
                if (members > 0 && picture.living().contains(host)) {
                    asked.put(
                            picture.hostName(host),
                            hostDesk.<NetworkRequest.Response>ask(
                                            host,
                                            PROBE_TIMEOUT,
                                            "testing the cluster network",
                                            replyTo -> new NetworkRequest(NetworkRequest.Verb.PROBE, "", 0, replyTo))
                                    .toCompletableFuture());
                }
            }
            return CompletableFuture.allOf(asked.values().toArray(CompletableFuture[]::new))
                    .handle((done, anyFailure) -> result(picture, members, asked));
        });
    }

    private static Networks.Probe result(
            Picture picture, int members, Map<String, CompletableFuture<NetworkRequest.Response>> completed) {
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
        return new Networks.Probe(members, NetworkViews.hosts(picture), probed, problems);
    }

    /** Returns the count of a VM's refused traffic; null if the VM is not a member, or its host does not respond. */
    static CompletionStage<NetworkRequest.Response> countRefused(HostDesk hostDesk, Picture picture, String vm) {
        return NetworkMember.find(picture, vm)
                .map(NetworkMember::host)
                .filter(host -> picture.living().contains(host))
                .map(host -> hostDesk.<NetworkRequest.Response>ask(
                                host,
                                COUNT_TIMEOUT,
                                "counting the refused traffic of " + vm,
                                replyTo -> new NetworkRequest(NetworkRequest.Verb.COUNT_REFUSED, vm, 0, replyTo))
                        .exceptionally(failure -> null))
                .orElseGet(() -> CompletableFuture.completedStage(null));
    }
}
