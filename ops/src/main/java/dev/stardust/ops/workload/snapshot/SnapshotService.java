package dev.stardust.ops.workload.snapshot;

import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Create;
import dev.stardust.ops.resource.Snapshots.Inspected;
import dev.stardust.ops.resource.Snapshots.Snapshot;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.ops.workload.vm.VmViews;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.SnapshotEntry.Part;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.StoredState;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Takes, lists, inspects, protects and removes VM snapshots. */
public record SnapshotService(Supplier<StateCache> stateCache, Supplier<SnapshotCoordinator> snapshots, VmService vms) {
    public CompletionStage<Named> protect(String name, boolean protect) {
        return snapshots.get().protect(name, protect).thenApply(Named::new);
    }

    public CompletionStage<Snapshot[]> list() {
        return stateCache.get().shown().thenApply(state -> state.all(Kind.SNAPSHOTS).entrySet().stream()
                .map(each -> describe(state, each.getKey(), each.getValue()))
                .sorted(Comparator.comparing(Snapshot::made).thenComparing(Snapshot::name))
                .toArray(Snapshot[]::new));
    }

    public CompletionStage<Inspected> inspect(String name) {
        return stateCache.get().shown().thenApply(state -> {
            SnapshotEntry snapshot = SnapshotCoordinator.find(state, name);
            return new Inspected(
                    describe(state, name, snapshot),
                    VmViews.configuration(state, withSavedDisks(snapshot.spec()), null),
                    StoredState.of(snapshot.spec().state(), snapshot.spec().hypervisor())
                            .id(),
                    snapshot.part() == null
                            ? snapshot.devices()
                            : snapshot.part().devices());
        });
    }

    /** A snapshot's disks are shown by their saved content, not by the image that they came from. */
    private static ResolvedSpec withSavedDisks(ResolvedSpec saved) {
        return saved.withSystem(
                saved.disks().stream().map(disk -> disk.now(disk.manifest())).toList(),
                saved.linux(),
                saved.workload());
    }

    private static Snapshot describe(ClusterState state, String name, SnapshotEntry entry) {
        StoredSave regions = entry.spec().extras().regions();
        return new Snapshot(
                name,
                entry.spec().name(),
                entry.made(),
                entry.message(),
                entry.parent(),
                entry.ran() ? entry.spec().memoryMib() : 0,
                entry.ownBytes(),
                entry.pausedUs(),
                entry.part() == null ? null : entry.part().type(),
                entry.spec().id(),
                notes(state, name, entry),
                entry.copiedBytes(),
                (regions != null && regions.exists()) ? true : null,
                ExpiryEntry.ofSnapshot(state, name).map(ExpiryEntry::expires).orElse(null));
    }

    private static List<String> notes(ClusterState state, String name, SnapshotEntry entry) {
        List<String> notes = new ArrayList<>();
        if (!entry.hasOwner(state)) {
            notes.add(Snapshots.EARLIER_VM);
        }
        if (entry.has(SnapshotEntry.PROTECTED)) {
            notes.add(Snapshots.PROTECTED);
        }
        if (FailoverPlan.snapshotOf(state, entry.spec().name()).equals(Optional.of(name))) {
            notes.add(Snapshots.FAILOVER);
        }
        if (entry.has(SnapshotEntry.AUTOMATIC)) {
            notes.add(Snapshots.AUTOMATIC);
        }
        if (entry.has(SnapshotEntry.UNFLUSHED)) {
            notes.add(Snapshots.UNFLUSHED);
        }
        if (!entry.spec().extras().folders().isEmpty()) {
            notes.add(Snapshots.HOST_DIRECTORY);
        }
        return notes;
    }

    public CompletionStage<Named> remove(String name, boolean force) {
        return snapshots.get().remove(name, force).thenApply(Named::new);
    }

    /** Takes the snapshot of a validated request. */
    public CompletionStage<Snapshot> take(String vm, Create request, String type, SnapshotOptions how) {
        CompletionStage<Part> part = isPartial(type)
                ? vms.devices(vm).thenApply(told -> new Part(type, Api.JSON.valueToTree(told)))
                : CompletableFuture.completedStage(null);
        return part.thenApply(alone -> new SnapshotCoordinator.Label(
                        request.name(), request.message(), type.equals("full"), false, alone, false, request.ttlS()))
                .thenCompose(label -> request.withMemory() == null
                        ? snapshots.get().create(vm, how, label)
                        : snapshots.get().createWithMemory(vm, how.level(), label, request.withMemory()))
                .thenCompose(made ->
                        stateCache.get().shown().thenApply(state -> describe(state, made.getKey(), made.getValue())));
    }

    /** Returns whether a snapshot of this type omits the disks. */
    public static boolean isPartial(String type) {
        return type.equals(Part.MEMORY) || type.equals(Part.DEVICE);
    }
}
