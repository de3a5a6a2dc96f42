package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Create;
import dev.stardust.ops.resource.Snapshots.Inspected;
import dev.stardust.ops.resource.Snapshots.Restore;
import dev.stardust.ops.resource.Snapshots.Restored;
import dev.stardust.ops.resource.Snapshots.Snapshot;
import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Keeping;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/** Snapshots of VMs, the way back to them, and VMs that go on from the moment of others. */
final class SnapshotRoutes {
    private static final int LONGEST_MESSAGE = 1_000;

    /** Those of one request; more are as quick by several. */
    private static final int MOST_CLONES = 1_000;

    private final Supplier<Member> node;
    private final DeploymentRoutes deployments;

    SnapshotRoutes(Supplier<Member> node, DeploymentRoutes deployments) {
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
                        .remove(call.word("snapshot"))
                        .thenApply(Named::new));
    }

    private CompletionStage<Snapshot[]> list() {
        return node.get().catalog().shown().thenApply(picture -> picture.all(Kind.SNAPSHOTS).entrySet().stream()
                .map(each -> describe(each.getKey(), each.getValue()))
                .sorted(Comparator.comparing(Snapshot::made).thenComparing(Snapshot::name))
                .toArray(Snapshot[]::new));
    }

    private CompletionStage<Inspected> inspect(String name) {
        return node.get().catalog().shown().thenApply(picture -> {
            SnapshotEntry snapshot = SnapshotDesk.find(picture, name);
            return new Inspected(describe(name, snapshot), VmRoutes.made(picture, snapshot.spec(), null));
        });
    }

    private static Snapshot describe(String name, SnapshotEntry entry) {
        return new Snapshot(
                name,
                entry.spec().name(),
                entry.made(),
                entry.message(),
                entry.parent(),
                entry.ran() ? entry.spec().memoryMib() : 0,
                entry.ownBytes(),
                entry.pausedUs());
    }

    private CompletionStage<Snapshot> create(String vm, Create request) {
        if (request.name() != null) {
            Names.require("a snapshot", request.name());
        }
        if (request.message() != null && request.message().length() > LONGEST_MESSAGE) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the message has more than " + LONGEST_MESSAGE + " characters: shorten it");
        }
        String type = request.type() == null ? "incremental" : request.type();
        if (!Set.of("incremental", "full", "disk").contains(type)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "a snapshot's type is incremental, full or disk, not '" + Names.printable(type) + "'");
        }
        if (request.level() != null && (request.level() < 1 || request.level() > Keeping.HIGHEST_LEVEL)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the level is from 1 (fast) to " + Keeping.HIGHEST_LEVEL + " (small), not " + request.level());
        }
        Keeping how =
                new Keeping(request.quiesce(), type.equals("disk"), Objects.requireNonNullElse(request.level(), 0));
        return node.get()
                .snapshots()
                .create(vm, how, new SnapshotDesk.Label(request.name(), request.message(), type.equals("full"), false))
                .thenApply(made -> describe(made.getKey(), made.getValue()));
    }

    private CompletionStage<Restored> restore(String vm, Restore request, Job job) {
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
            SnapshotEntry snapshot = SnapshotDesk.find(picture, request.snapshot());
            picture.placed(vm);
            if (!snapshot.spec().name().equals(vm)) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "snapshot " + request.snapshot() + " is of VM "
                                + snapshot.spec().name() + ": 'stardust run --name NAME --from " + request.snapshot()
                                + "' starts another VM from it");
            }
            return goBack(
                    vm,
                    request.snapshot(),
                    request.forget(),
                    entry -> entry.back(snapshot.back(request.snapshot()), request.snapshot()),
                    job);
        });
    }

    private CompletionStage<Restored> reset(String vm, Snapshots.Reset request, Job job) {
        return goBack(vm, null, request.forget(), VmEntry::asMade, job);
    }

    /**
     * Has a VM made anew.
     *
     * @param snapshot where it goes back to, or null for how it was made
     * @param then what it is to be
     */
    private CompletionStage<Restored> goBack(
            String vm, String snapshot, boolean forget, UnaryOperator<VmEntry> then, Job job) {
        Member member = node.get();
        String where = snapshot == null ? "how it was made" : snapshot;
        return member.catalog().current().thenCompose(picture -> {
            picture.requireAlive(vm);
            requireNewNodes(picture);
            if (picture.vms().get(vm).passing() != null) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "VM " + vm + " is removed once it ends (--rm), which it has to on the way back: start another");
            }
            CompletionStage<String> kept = forget
                    ? CompletableFuture.completedStage(null)
                    : create(vm, new Create(null, "before it went back to " + where, false, null, null))
                            .thenApply(Snapshot::name);
            return kept.thenCompose(before -> member.catalog()
                    .current()
                    .thenCompose(now -> {
                        now.placed(vm);
                        VmEntry entry = then.apply(now.vms().get(vm));
                        return deployments.start(now, List.of(entry), DeployOptions.back(vm), job);
                    })
                    .thenApply(done -> new Restored(vm, snapshot, before)));
        });
    }

    private CompletionStage<Plan> copies(Snapshots.Clone request, Job job) {
        Member member = node.get();
        request.names().forEach(name -> Names.require("a VM", name));
        if (request.names().isEmpty()
                || request.names().size() > MOST_CLONES
                || new HashSet<>(request.names()).size() < request.names().size()) {
            throw new ClusterException(ErrorCode.USAGE, "clones need 1 to " + MOST_CLONES + " names, each another one");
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
                    "host " + host + " runs an older Stardust, which starts VMs again from memory that their disks have"
                            + " outlived: upgrade it first");
        });
    }

    static void requireFree(Picture picture, String name) {
        if (picture.vms().containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "there is a VM " + name + " already: choose other names by --name");
        }
    }
}
