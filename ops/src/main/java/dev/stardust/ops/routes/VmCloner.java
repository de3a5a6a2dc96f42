package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SaveRestrictions;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VmPolicy;
import dev.stardust.vm.spec.Keeping;
import java.util.HashSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Starts new VMs as clones of a snapshot, or of the current state of another VM. */
final class VmCloner {
    /** The limit for one request. Several requests create more clones just as fast. */
    private static final int MAX_CLONES = 1_000;

    private final Supplier<Member> node;
    private final VmStarter starter;

    VmCloner(Supplier<Member> node, VmStarter starter) {
        this.node = node;
        this.starter = starter;
    }

    CompletionStage<Plan> startClones(Snapshots.Clone request, Job job) {
        Member member = node.get();
        request.names().forEach(name -> Names.require("a VM", name));
        if (request.names().isEmpty()
                || request.names().size() > MAX_CLONES
                || new HashSet<>(request.names()).size() < request.names().size()) {
            throw new ClusterException(ErrorCode.USAGE, "cloning needs 1 to " + MAX_CLONES + " distinct names");
        }
        return member.catalog().current().thenCompose(picture -> {
            String host = request.host() == null ? "" : picture.hostName(picture.hostNamed(request.host()));
            VmRestorer.requireSnapshotSupport(picture);
            request.names().forEach(name -> requireFree(picture, name));
            SnapshotEntry snapshot = picture.all(Kind.SNAPSHOTS).get(request.of());
            CompletionStage<SnapshotEntry> from = snapshot != null
                    ? CompletableFuture.completedStage(snapshot)
                    : member.snapshots()
                            .keep(picture, request.of(), options(picture, request.of()))
                            .thenApply(saved -> new SnapshotEntry(saved.spec(), "", null, null, 0, 0)
                                    .withPolicy(VmPolicy.of(picture.vms().get(request.of()))));
            return from.thenCompose(source -> starter.start(
                    picture,
                    request.names().stream()
                            .map(name -> cloneOf(source, request.of(), name, host)
                                    .at(snapshot == null ? null : request.of()))
                            .toList(),
                    DeployOptions.CAREFUL,
                    job));
        });
    }

    static VmEntry cloneOf(SnapshotEntry source, String sourceName, String name, String host) {
        return source.inheritedBy(new VmEntry(source.another(sourceName, name), "", host, null, null), field -> false);
    }

    /** The clones of a container start from a copy of its disks. */
    private static Keeping options(Picture picture, String vm) {
        picture.placed(vm);
        ResolvedSpec spec = picture.vms().get(vm).spec();
        spec.requireNoFolders();
        return new Keeping(false, SaveRestrictions.savesOnlyDisks(spec), 0);
    }

    static void requireFree(Picture picture, String name) {
        if (picture.vms().containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "a VM named " + name + " already exists: choose another name with --name");
        }
    }
}
