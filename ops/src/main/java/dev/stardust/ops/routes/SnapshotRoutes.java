package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Create;
import dev.stardust.ops.resource.Snapshots.Inspected;
import dev.stardust.ops.resource.Snapshots.Restore;
import dev.stardust.ops.resource.Snapshots.Restored;
import dev.stardust.ops.resource.Snapshots.Snapshot;
import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.scheduler.actor.DeploymentPlan;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.SnapshotEntry.Part;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Keeping;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * Handles the API requests for VM snapshots. It delegates restores and resets to {@link VmRestorer}, and clones to
 * {@link VmCloner}.
 */
final class SnapshotRoutes {
    private static final int LONGEST_MESSAGE = 1_000;

    /** The limit for one request. Several requests create more clones just as fast. */
    private static final int MOST_CLONES = 1_000;

    private final Supplier<Member> node;
    private final VmRoutes vms;
    private final DeploymentRoutes deployments;

    SnapshotRoutes(Supplier<Member> node, VmRoutes vms, DeploymentRoutes deployments) {
        this.vms = vms;
        this.node = node;
        this.deployments = deployments;
    }

    void addTo(Routes routes) {
        routes.on(Snapshots.LIST, call -> list())
                .on(Snapshots.INSPECT, call -> inspect(call.word("snapshot")))
                .on(Snapshots.CREATE, call -> create(call.word("vm"), call.body()))
                .on(Snapshots.RESTORE, call -> restore(call.word("vm"), call.body(), call.job()))
                .on(Snapshots.RESET, call -> reset(call.word("vm"), call.body(), call.job()))
                .on(Snapshots.CLONE, call -> copies(call.body(), call.job()))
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
                    VmRoutes.made(picture, withSavedDisks(snapshot.spec()), null),
                    snapshot.spec().state(),
                    snapshot.part() == null ? null : snapshot.part().devices());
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
                notes(picture, name, entry));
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
        return notes;
    }

    private CompletionStage<Snapshot> create(String vm, Create request) {
        if (request.name() != null) {
            Names.require("a snapshot", request.name());
        }
        if (request.message() != null && request.message().length() > LONGEST_MESSAGE) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the snapshot message has more than " + LONGEST_MESSAGE + " characters: shorten it");
        }
        String type = request.type() == null ? "incremental" : request.type();
        boolean partial = type.equals(Part.MEMORY) || type.equals(Part.DEVICE);
        if (!partial && !Set.of("incremental", "full", "disk").contains(type)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the snapshot type must be incremental, full, disk, memory or device, not '" + Names.printable(type) + "'");
        }
        if (request.level() != null && (request.level() < 1 || request.level() > Keeping.HIGHEST_LEVEL)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the compression level must be from 1 (fast) to " + Keeping.HIGHEST_LEVEL + " (small), not " + request.level());
        }
        if (partial && request.quiesce()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot use --quiesce with a snapshot of type " + type + ": it writes to the disks, which this type needs unchanged. Run 'sync' in the guest first" + " instead");
        }
        boolean devices = type.equals(Part.DEVICE);
        Keeping how = new Keeping(
                request.quiesce(),
                devices || type.equals("disk"),
                Objects.requireNonNullElse(request.level(), 0),
                devices ? true : null);
        CompletionStage<Part> part = partial
                ? vms.devices(vm).thenApply(told -> new Part(type, Api.JSON.valueToTree(told)))
                : CompletableFuture.completedStage(null);
        return part.thenApply(alone ->
                        new SnapshotDesk.Label(request.name(), request.message(), type.equals("full"), false, alone))
                .thenCompose(label -> node.get().snapshots().create(vm, how, label))
                .thenCompose(made -> node.get()
                        .catalog()
                        .shown()
                        .thenApply(picture -> describe(picture, made.getKey(), made.getValue())));
    }

    private CompletionStage<Restored> restore(String vm, Restore request, Job job) {
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
            SnapshotEntry snapshot = SnapshotDesk.find(picture, request.snapshot());
            picture.placed(vm);
            if (!snapshot.spec().name().equals(vm)) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "cannot restore " + vm + ": snapshot " + request.snapshot() + " belongs to VM " + snapshot.spec().name() + ". To start a new VM from it, run 'stardust run --name NAME --from " + request.snapshot() + "'");
            }
            String name = request.snapshot();
            Boolean earlierVm = snapshot.hasOwner(picture) ? null : true;
            UnaryOperator<VmEntry> restored = entry -> entry.back(snapshot.back(name), name);
            // Whether a snapshot without disks is restored or the VM only reboots is decided later.
            return keepPresent(vm, name, request.forget(), snapshot.part() == null ? restored : null)
                    .thenCompose(kept -> unfit(picture, snapshot).thenCompose(why -> {
                        CompletionStage<?> started = why.isPresent() ? vms.reboot(vm) : makeAnew(vm, restored, job);
                        return started.thenApply(done -> new Restored(vm, name, kept, why.orElse(null), earlierVm));
                    }));
        });
    }

    /** Returns why the VM cannot resume from a snapshot that has no disks, or empty if it can. */
    private CompletionStage<Optional<String>> unfit(Picture picture, SnapshotEntry snapshot) {
        if (snapshot.part() == null) {
            return CompletableFuture.completedStage(Optional.empty());
        }
        if (!snapshot.ran()) {
            return CompletableFuture.completedStage(
                    Optional.of("the snapshot has device state but no memory, so it cannot be resumed"));
        }
        return node.get()
                .snapshots()
                .keep(picture, snapshot.spec().name(), new Keeping(false, true, 0))
                .thenApply(now -> snapshot.unfitFor(now.spec()));
    }

    private CompletionStage<Restored> reset(String vm, Snapshots.Reset request, Job job) {
        // A failover from one of the earlier snapshots would undo the reset.
        UnaryOperator<VmEntry> reset = entry -> entry.asMade().at(null);
        return keepPresent(vm, "its initial state", request.forget(), reset)
                .thenCompose(kept -> makeAnew(vm, reset, job).thenApply(done -> new Restored(vm, null, kept)));
    }

    /**
     * Checks that the VM can be restored, and saves its current state. Returns the new snapshot's name, or null with
     * {@code forget}.
     *
     * @param change planned first if not null, so that a refused restore leaves no snapshot
     */
    private CompletionStage<String> keepPresent(
            String vm, String where, boolean forget, UnaryOperator<VmEntry> change) {
        return node.get().catalog().current().thenCompose(picture -> {
            picture.requireAlive(vm);
            requireNewNodes(picture);
            if (picture.vms().get(vm).passing() != null) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot restore or reset VM " + vm + ": it was started with --rm, so stopping it for the restore would remove it. Start a new VM" + " instead, for example with 'stardust run --from SNAPSHOT'");
            }
            if (change != null) {
                DeploymentPlan.of(
                        picture, "", List.of(change.apply(picture.vms().get(vm))), DeployOptions.back(vm));
            }
            SnapshotDesk.Label label =
                    new SnapshotDesk.Label(null, "before it went back to " + where, false, false, null, true);
            return forget
                    ? CompletableFuture.completedStage(null)
                    : node.get().snapshots().create(vm, Keeping.WHOLE, label).thenApply(Map.Entry::getKey);
        });
    }

    private CompletionStage<Plan> makeAnew(String vm, UnaryOperator<VmEntry> then, Job job) {
        return node.get().catalog().current().thenCompose(now -> {
            now.placed(vm);
            return deployments.start(now, List.of(then.apply(now.vms().get(vm))), DeployOptions.back(vm), job);
        });
    }

    private CompletionStage<Plan> copies(Snapshots.Clone request, Job job) {
        Member member = node.get();
        request.names().forEach(name -> Names.require("a VM", name));
        if (request.names().isEmpty()
                || request.names().size() > MOST_CLONES
                || new HashSet<>(request.names()).size() < request.names().size()) {
            throw new ClusterException(ErrorCode.USAGE, "cloning needs 1 to " + MOST_CLONES + " distinct names");
        }
        return member.catalog().current().thenCompose(picture -> {
            String host = request.host() == null ? "" : picture.hostName(picture.hostNamed(request.host()));
            requireNewNodes(picture);
            request.names().forEach(name -> requireFree(picture, name));
            SnapshotEntry snapshot = picture.all(Kind.SNAPSHOTS).get(request.of());
            CompletionStage<SnapshotEntry> from = snapshot != null
                    ? CompletableFuture.completedStage(snapshot)
                    : member.snapshots()
                            .keep(picture, request.of(), Keeping.WHOLE)
                            .thenApply(saved -> new SnapshotEntry(saved.spec(), "", null, null, 0, 0));
            return from.thenCompose(moment -> deployments.start(
                    picture,
                    request.names().stream()
                            .map(name -> new VmEntry(moment.another(request.of(), name), "", host, null, null)
                                    .at(snapshot == null ? null : request.of()))
                            .toList(),
                    DeployOptions.CAREFUL,
                    job));
        });
    }

    static void requireNewNodes(Picture picture) {
        picture.keepsMemory().ifPresent(host -> {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "host " + host + " runs an older Stardust, which could restart a VM from saved memory that no longer matches" + " its disks: upgrade it first");
        });
    }

    static void requireFree(Picture picture, String name) {
        if (picture.vms().containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "a VM named " + name + " already exists: choose another name with --name");
        }
    }
}
