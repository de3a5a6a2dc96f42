package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Create;
import dev.stardust.ops.resource.Snapshots.Inspected;
import dev.stardust.ops.resource.Snapshots.Snapshot;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.SnapshotEntry.Part;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.StoredSave;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Handles the API requests for VM snapshots. It delegates restores and resets to {@link VmRestorer}, and clones to
 * {@link VmCloner}.
 */
final class SnapshotRoutes {
    private static final int MAX_MESSAGE_LENGTH = 1_000;

    private final Supplier<Member> node;
    private final VmRoutes vms;
    private final VmRestorer restorer;
    private final VmCloner cloner;

    SnapshotRoutes(Supplier<Member> node, VmRoutes vms, VmRestorer restorer, VmCloner cloner) {
        this.vms = vms;
        this.node = node;
        this.restorer = restorer;
        this.cloner = cloner;
    }

    void addTo(Routes routes) {
        routes.on(Snapshots.LIST, call -> list())
                .on(Snapshots.INSPECT, call -> inspect(call.word("snapshot")))
                .on(Snapshots.CREATE, call -> create(call.word("vm"), call.body()))
                .on(Snapshots.RESTORE, call -> restorer.restore(call.word("vm"), call.body(), call.job()))
                .on(Snapshots.RESET, call -> restorer.reset(call.word("vm"), call.body(), call.job()))
                .on(Snapshots.CLONE, call -> cloner.startClones(call.body(), call.job()))
                .on(Snapshots.REMOVE, call -> node.get()
                        .snapshots()
                        .remove(call.word("snapshot"), call.is("force"))
                        .thenApply(Named::new))
                .on(Snapshots.PROTECT, call -> protect(call.word("snapshot"), true))
                .on(Snapshots.UNPROTECT, call -> protect(call.word("snapshot"), false));
    }

    private CompletionStage<Named> protect(String name, boolean protect) {
        return node.get().snapshots().protect(name, protect).thenApply(Named::new);
    }

    private CompletionStage<Snapshot[]> list() {
        return node.get().catalog().shown().thenApply(picture -> picture.all(Kind.SNAPSHOTS).entrySet().stream()
                .map(each -> describe(picture, each.getKey(), each.getValue()))
                .sorted(Comparator.comparing(Snapshot::made).thenComparing(Snapshot::name))
                .toArray(Snapshot[]::new));
    }

    private CompletionStage<Inspected> inspect(String name) {
        return node.get().catalog().shown().thenApply(picture -> {
            SnapshotEntry snapshot = SnapshotDesk.find(picture, name);
            return new Inspected(
                    describe(picture, name, snapshot),
                    VmRoutes.configuration(picture, withSavedDisks(snapshot.spec()), null),
                    snapshot.spec().state(),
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

    private CompletionStage<Snapshot> create(String vm, Create request) {
        if (request.name() != null) {
            Names.require("a snapshot", request.name());
        }
        if (request.message() != null && request.message().length() > MAX_MESSAGE_LENGTH) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the snapshot message has more than " + MAX_MESSAGE_LENGTH + " characters: shorten it");
        }
        String type = request.type() == null ? "incremental" : request.type();
        boolean partial = type.equals(Part.MEMORY) || type.equals(Part.DEVICE);
        if (!partial && !Set.of("incremental", "full", "disk").contains(type)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the snapshot type must be incremental, full, disk, memory or device, not '" + Names.printable(type)
                            + "'");
        }
        if (request.level() != null && (request.level() < 1 || request.level() > Keeping.HIGHEST_LEVEL)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the compression level must be from 1 (fast) to " + Keeping.HIGHEST_LEVEL + " (small), not "
                            + request.level());
        }
        if (partial && request.quiesce()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot use --quiesce with a snapshot of type " + type
                            + ": it writes to the disks, which this type needs unchanged. Run 'sync' in the guest first"
                            + " instead");
        }
        if (request.withMemory() != null) {
            Names.require("a snapshot", request.withMemory());
            if (!type.equals(Part.DEVICE) || request.withMemory().equals(request.name())) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "--with-memory names a second snapshot: use it with --type device, and with a name other than --name");
            }
        }
        Keeping how = options(request, type, partial);
        CompletionStage<Part> part = partial
                ? vms.devices(vm).thenApply(told -> new Part(type, Api.JSON.valueToTree(told)))
                : CompletableFuture.completedStage(null);
        return part.thenApply(alone ->
                        new SnapshotDesk.Label(request.name(), request.message(), type.equals("full"), false, alone))
                .thenCompose(label -> request.withMemory() == null
                        ? node.get().snapshots().create(vm, how, label)
                        : node.get().snapshots().createWithMemory(vm, how.level(), label, request.withMemory()))
                .thenCompose(made -> node.get()
                        .catalog()
                        .shown()
                        .thenApply(picture -> describe(picture, made.getKey(), made.getValue())));
    }

    private static Keeping options(Create request, String type, boolean partial) {
        boolean devices = type.equals(Part.DEVICE);
        Keeping how = new Keeping(
                request.quiesce(),
                devices || type.equals("disk"),
                Objects.requireNonNullElse(request.level(), 0),
                devices ? true : null);
        if (partial
                && (Boolean.FALSE.equals(request.includeDevices())
                        || Boolean.FALSE.equals(request.includeCpuState()))) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "a snapshot of type " + type + " always includes the devices and the CPU state: omit --type");
        }
        try {
            return partial ? how : how.including(request.includeDevices(), request.includeCpuState());
        } catch (IllegalArgumentException e) {
            throw new ClusterException(ErrorCode.USAGE, e.getMessage());
        }
    }
}
