package dev.stardust.ops.cluster;

import dev.stardust.chunk.store.TierReads;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.host.tier.TierQueries;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.TierPin;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Queries the storage tiers of the hosts, and pins objects to L2. */
public record TierService(Supplier<StateCache> stateCache, Supplier<Hosts> actors) {
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    public CompletionStage<Tiers.Status> status() {
        return stateCache.get().shown().thenCompose(this::status);
    }

    private CompletionStage<Tiers.Status> status(ClusterState state) {
        List<CompletableFuture<Tiers.Host>> hosts = state.hosts().keySet().stream()
                .sorted(Comparator.comparing(state::hostName))
                .map(host -> ask(state, host, null, List.of())
                        .handle((response, failure) -> failure == null
                                ? new Tiers.Host(state.hostName(host), response.tiers(), "")
                                : new Tiers.Host(state.hostName(host), List.of(), Causes.text(failure))))
                .toList();
        return CompletableFuture.allOf(hosts.toArray(CompletableFuture[]::new))
                .thenApply(done -> new Tiers.Status(
                        hosts.stream().map(CompletableFuture::join).toList(),
                        TierReads.BOUNDS_US,
                        TierPin.all(state).stream().map(pin -> view(pin, state)).toList()));
    }

    public CompletionStage<Tiers.VmStorage> storage(String vm) {
        return stateCache.get().shown().thenCompose(state -> storage(state, vm));
    }

    private CompletionStage<Tiers.VmStorage> storage(ClusterState state, String vm) {
        String host = state.requireAlive(vm);
        List<String> volumes = state.vms().get(vm).spec().extras().volumes().stream()
                .map(VolumeMount::name)
                .toList();
        return ask(state, host, vm, volumes).thenApply(TierQueries.Response::storage);
    }

    public CompletableFuture<TierQueries.Response> ask(
            ClusterState state, String host, String vm, List<String> volumes) {
        if (!state.living().contains(host)) {
            return CompletableFuture.failedFuture(
                    new ClusterException(ErrorCode.REFUSED, "host " + state.hostName(host) + " is down"));
        }
        return actors.get()
                .<TierQueries.Query, TierQueries.Response>ask(
                        host,
                        TierQueries.NAME,
                        TIMEOUT,
                        "reading the storage tiers",
                        replyTo -> new TierQueries.Query(vm, volumes, replyTo))
                .thenApply(response -> {
                    if (response.error() != null) {
                        throw new ClusterException(ErrorCode.REFUSED, response.error());
                    }
                    return response;
                })
                .toCompletableFuture();
    }

    public CompletionStage<Tiers.Pin> setPin(String name, boolean pinned) {
        return stateCache.get().change("changing the pin of " + Names.printable(name), state -> {
            List<TierPin> matches = TierPin.meanings(name)
                    .filter(pin ->
                            pinned ? pin.exists(state) : TierPin.all(state).contains(pin))
                    .toList();
            if (matches.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "'" + Names.printable(name)
                                + (pinned
                                        ? "' is not the name of an image, snapshot, VM or volume"
                                        : "' is not pinned: 'stardust tier ls' lists the pins"));
            }
            if (matches.size() > 1) {
                throw new ClusterException(ErrorCode.USAGE, "'" + name + "' is ambiguous: use one of " + matches);
            }
            return new Change<>(List.of(), List.of(matches.get(0).set(pinned)), view(matches.get(0), state));
        });
    }

    private static Tiers.Pin view(TierPin pin, ClusterState state) {
        return new Tiers.Pin(pin.kind(), pin.name(), pin.exists(state));
    }
}
