package dev.stardust.ops.cluster;

import dev.stardust.chunk.store.TierReads;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.ops.input.Names;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.ops.tier.TierQueries;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.TierPin;
import dev.stardust.vm.spec.VolumeMount;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Queries the storage tiers of the hosts, and pins objects to L2. */
public record TierService(Supplier<Catalog> catalog, Supplier<Hosts> actors) {
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    public CompletionStage<Tiers.Status> status() {
        return catalog.get().shown().thenCompose(this::status);
    }

    private CompletionStage<Tiers.Status> status(Picture picture) {
        List<CompletableFuture<Tiers.Host>> hosts = picture.hosts().keySet().stream()
                .sorted(Comparator.comparing(picture::hostName))
                .map(host -> ask(picture, host, null, List.of())
                        .handle((response, failure) -> failure == null
                                ? new Tiers.Host(picture.hostName(host), response.tiers(), "")
                                : new Tiers.Host(picture.hostName(host), List.of(), Causes.text(failure))))
                .toList();
        return CompletableFuture.allOf(hosts.toArray(CompletableFuture[]::new))
                .thenApply(done -> new Tiers.Status(
                        hosts.stream().map(CompletableFuture::join).toList(),
                        TierReads.BOUNDS_US,
                        TierPin.all(picture).stream()
                                .map(pin -> view(pin, picture))
                                .toList()));
    }

    public CompletionStage<Tiers.VmStorage> storage(String vm) {
        return catalog.get().shown().thenCompose(picture -> storage(picture, vm));
    }

    private CompletionStage<Tiers.VmStorage> storage(Picture picture, String vm) {
        String host = picture.requireAlive(vm);
        List<String> volumes = picture.vms().get(vm).spec().extras().volumes().stream()
                .map(VolumeMount::name)
                .toList();
        return ask(picture, host, vm, volumes).thenApply(TierQueries.Response::storage);
    }

    public CompletableFuture<TierQueries.Response> ask(Picture picture, String host, String vm, List<String> volumes) {
        if (!picture.living().contains(host)) {
            return CompletableFuture.failedFuture(
                    new ClusterException(ErrorCode.REFUSED, "host " + picture.hostName(host) + " is down"));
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
        return catalog.get().change("changing the pin of " + Names.printable(name), picture -> {
            List<TierPin> matches = TierPin.meanings(name)
                    .filter(pin ->
                            pinned ? pin.exists(picture) : TierPin.all(picture).contains(pin))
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
            return new Change<>(List.of(), List.of(matches.get(0).set(pinned)), view(matches.get(0), picture));
        });
    }

    private static Tiers.Pin view(TierPin pin, Picture picture) {
        return new Tiers.Pin(pin.kind(), pin.name(), pin.exists(picture));
    }
}
