package dev.stardust.ops.cluster;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.host.store.StoreChecks;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Makes all hosts check their chunks now, and combines the results. */
record ClusterCheck(StateCache stateCache, Hosts actors) {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final RetryPolicy POLL = RetryPolicy.everyMs(250);

    CompletionStage<Upkeep.Check> run() {
        String id = UUID.randomUUID().toString();
        return stateCache.current().thenCompose(state -> {
            List<CompletableFuture<Upkeep.HostCheck>> hosts = state.hosts().keySet().stream()
                    .sorted(Comparator.comparing(state::hostName))
                    .map(host -> check(state, host, id).toCompletableFuture())
                    .toList();
            return CompletableFuture.allOf(hosts.toArray(CompletableFuture[]::new))
                    .thenApply(done ->
                            combine(hosts.stream().map(CompletableFuture::join).toList()));
        });
    }

    private CompletionStage<Upkeep.HostCheck> check(ClusterState state, String host, String id) {
        Function<String, Upkeep.HostCheck> unchecked =
                why -> new Upkeep.HostCheck(state.hostName(host), 0, 0, 0, 0, 0, List.of(), why);
        if (!state.living().contains(host)) {
            return CompletableFuture.completedStage(
                    unchecked.apply("the host " + state.stateOf(host).words()
                            + ". Start its node, or run 'stardust node rm " + state.hostName(host) + "'"));
        }
        return POLL.repeatUntil(
                        (StoreChecks.Response response) -> response.result() != null,
                        () -> StoreChecks.ask(
                                stateCache, actors, host, TIMEOUT, replyTo -> new StoreChecks.Query(id, null, replyTo)))
                .handle((response, failure) ->
                        failure == null ? response.result() : unchecked.apply(Causes.text(failure)));
    }

    private Upkeep.Check combine(List<Upkeep.HostCheck> hosts) {
        ClusterState state = stateCache.now();
        List<String> lost = hosts.stream()
                .flatMap(host -> host.lost().stream())
                .distinct()
                .sorted()
                .toList();
        return new Upkeep.Check(
                hosts,
                lost,
                state.vms().values().stream()
                        .filter(vm -> !Collections.disjoint(objectsOf(vm), lost))
                        .map(vm -> vm.spec().name())
                        .toList());
    }

    private static Set<String> objectsOf(VmEntry vm) {
        return Stream.concat(
                        Stream.of("VM " + vm.spec().name()),
                        vm.spec().extras().volumes().stream().map(volume -> "volume " + volume.name()))
                .collect(Collectors.toSet());
    }
}
