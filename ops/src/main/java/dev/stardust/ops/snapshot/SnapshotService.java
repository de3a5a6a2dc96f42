package dev.stardust.ops.snapshot;

import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Create;
import dev.stardust.ops.resource.Snapshots.Inspected;
import dev.stardust.ops.resource.Snapshots.Snapshot;
import dev.stardust.ops.vm.VmService;
import dev.stardust.ops.vm.VmViews;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.SnapshotEntry.Part;
import dev.stardust.vm.catalog.StoredState;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.StoredSave;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Takes, lists, inspects, protects and removes VM snapshots. */
public record SnapshotService(Supplier<Catalog> catalog, Supplier<SnapshotDesk> snapshots, VmService vms) {
    public CompletionStage<Named> protect(String name, boolean protect) {
        return snapshots.get().protect(name, protect).thenApply(Named::new);
    }

    public CompletionStage<Snapshot[]> list() {
        return catalog.get().shown().thenApply(picture -> picture.all(Kind.SNAPSHOTS).entrySet().stream()
                .map(each -> describe(picture, each.getKey(), each.getValue()))
                .sorted(Comparator.comparing(Snapshot::made).thenComparing(Snapshot::name))
                .toArray(Snapshot[]::new));
    }

    public CompletionStage<Inspected> inspect(String name) {
        return catalog.get().shown().thenApply(picture -> {
            SnapshotEntry snapshot = SnapshotDesk.find(picture, name);
            return new Inspected(
                    describe(picture, name, snapshot),
                    VmViews.configuration(picture, withSavedDisks(snapshot.spec()), null),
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

    private static Snapshot describe(Picture picture, String name, SnapshotEntry entry) {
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
                notes(picture, name, entry),
                entry.copiedBytes(),
                (regions != null && regions.exists()) ? true : null);
    }

    private static List<String> notes(Picture picture, String name, SnapshotEntry entry) {
        List<String> notes = new ArrayList<>();
        if (!entry.hasOwner(picture)) {
            notes.add(Snapshots.EARLIER_VM);
        }
        if (entry.has(SnapshotEntry.PROTECTED)) {
            notes.add(Snapshots.PROTECTED);
        }
        if (FailoverPlan.snapshotOf(picture, entry.spec().name()).equals(Optional.of(name))) {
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
    public CompletionStage<Snapshot> take(String vm, Create request, String type, Keeping how) {
        CompletionStage<Part> part = isPartial(type)
                ? vms.devices(vm).thenApply(told -> new Part(type, Api.JSON.valueToTree(told)))
                : CompletableFuture.completedStage(null);
        return part.thenApply(alone ->
                        new SnapshotDesk.Label(request.name(), request.message(), type.equals("full"), false, alone))
                .thenCompose(label -> request.withMemory() == null
                        ? snapshots.get().create(vm, how, label)
                        : snapshots.get().createWithMemory(vm, how.level(), label, request.withMemory()))
                .thenCompose(made ->
                        catalog.get().shown().thenApply(picture -> describe(picture, made.getKey(), made.getValue())));
    }

    /** Returns whether a snapshot of this type omits the disks. */
    public static boolean isPartial(String type) {
        return type.equals(Part.MEMORY) || type.equals(Part.DEVICE);
    }
}
