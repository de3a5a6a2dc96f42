package dev.stardust.ops.snapshot;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.deployment.VmStarter;
import dev.stardust.ops.input.Names;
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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Starts new VMs as clones of a snapshot, or of the current state of another VM. */
public record VmCloner(Supplier<Member> node, VmStarter starter) {

    public CompletionStage<Plan> startClones(Snapshots.Clone request, Job job) {
        Member member = node.get();
        request.names().forEach(name -> Names.require("a VM", name));
        Names.requireCloneNames(request.names());
        return member.catalog().current().thenCompose(picture -> {
            String host = request.host() == null ? "" : picture.hostName(picture.hostNamed(request.host()));
            VmRestorer.requireSnapshotSupport(picture);
            request.names().forEach(name -> requireFree(picture, name));
            SnapshotEntry snapshot = picture.all(Kind.SNAPSHOTS).get(request.of());
            CompletionStage<SnapshotEntry> from = snapshot != null
                    ? CompletableFuture.completedStage(snapshot)
                    : member.snapshots()
                            .keep(picture, request.of(), options(picture, request.of()))
                            .thenApply(saved -> SnapshotEntry.builder()
                                    .spec(saved.spec())
                                    .made("")
                                    .policy(VmPolicy.of(picture.vms().get(request.of())))
                                    .build());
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
        return source.inheritedBy(
                VmEntry.builder()
                        .spec(source.another(sourceName, name))
                        .host(host)
                        .build(),
                field -> false);
    }

    /** The clones of a container start from a copy of its disks. */
    private static Keeping options(Picture picture, String vm) {
        picture.placed(vm);
        ResolvedSpec spec = picture.vms().get(vm).spec();
        spec.requireNoFolders();
        return new Keeping(false, SaveRestrictions.savesOnlyDisks(spec), 0);
    }

    public static void requireFree(Picture picture, String name) {
        if (picture.vms().containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "a VM named " + name + " already exists: choose another name with --name");
        }
    }
}
