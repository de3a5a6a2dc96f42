package dev.stardust.ops.deployment;

import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.disk.LargerDisks;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.resource.Deployments.Change;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.rights.SpecRights;
import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.scheduler.actor.LiveChanges;
import dev.stardust.scheduler.actor.VmChange;
import dev.stardust.scheduler.deploy.DiskResize;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.CpuBaseline;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.Revision;
import dev.stardust.vm.catalog.RevisionImages;
import dev.stardust.vm.catalog.SecretReferences;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.DeploymentSpec;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Resolves the names in a deployment file against the cluster state, and describes the resulting changes. */
public record SpecResolver(
        Supplier<Identity> identity,
        Supplier<Catalog> catalog,
        Supplier<HostDesk> hostDesk,
        Supplier<FileExecutor> io,
        LargerDisks disks) {
    static DeployOptions options(
            DeploymentSpec spec, Resolved wanted, Revision revision, String plan, Set<String> scaled) {
        return new DeployOptions(
                revision.prune() && !wanted.partial(),
                wanted.partial() ? Set.of() : revision.freshDisks(),
                false,
                spec.update(),
                revision,
                plan,
                scaled,
                wanted.resizes(),
                wanted.verdicts().live(),
                wanted.purpose());
    }

    CompletionStage<Resolved> withLiveChanges(
            DeploymentSpec spec, Resolved wanted, Revision revision, Set<String> scaled) {
        DeployOptions options = options(spec, wanted, revision, null, scaled);
        requireLeaderKeepsDisks(spec, wanted, options);
        return LiveChanges.ask(hostDesk.get(), wanted.picture(), spec.name(), wanted.vms(), options)
                .thenApply(verdicts ->
                        new Resolved(wanted.picture(), wanted.vms(), wanted.resizes(), verdicts, wanted.purpose()));
    }

    /** A leader of 0.4 would neither refuse a changed image, nor keep a replaced disk as a snapshot. */
    private static void requireLeaderKeepsDisks(DeploymentSpec spec, Resolved wanted, DeployOptions options) {
        Picture picture = wanted.picture();
        if (!picture.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL)
                && new PreparedDeploy(spec.name(), wanted.vms(), options)
                        .dryRun(picture).changes().stream().anyMatch(change -> change.savesDisk() != null)) {
            picture.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
        }
    }

    /** A leader of 0.4 would take the disks of an existing VM for disposable as soon as its file has {@code recreate}. */
    private static List<VmEntry> forAnyLeader(Picture picture, List<VmEntry> wanted) {
        return picture.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL)
                ? wanted
                : wanted.stream()
                        .map(vm -> picture.find(Kind.VMS, vm.spec().name())
                                .map(vm::onKeptDisksOf)
                                .orElse(vm))
                        .toList();
    }

    static Plan describe(Resolved wanted, String deployment, List<VmChange> changes) {
        Picture picture = wanted.picture();
        Map<String, ResolvedSpec> specs = new HashMap<>();
        wanted.vms().forEach(vm -> specs.put(vm.spec().name(), vm.spec()));
        List<Change> all = changes.stream()
                .map(change -> new Change(
                        change.vm(),
                        change.label(),
                        picture.hostName(change.host()),
                        change.freshDisk(),
                        change.olderImage(),
                        change.differences(),
                        wanted.verdicts().needsRestart().get(change.vm()),
                        change.drift(),
                        picture.find(Kind.HOSTS, change.host())
                                .filter(host -> specs.containsKey(change.vm()))
                                .flatMap(host -> host.warningFor(specs.get(change.vm())))
                                .orElse(null),
                        change.savesDisk()))
                .toList();
        return new Plan(deployment, all, null, null, null);
    }

    /** @param host the host for all VMs, or empty; a VM with host directories then runs on this node's host */
    CompletionStage<Resolved> resolved(
            DeploymentSpec spec, String deployment, String host, SnapshotEntry moment, Caller caller) {
        return resolved(spec, deployment, host, moment, null, caller);
    }

    /** @param revision the revision whose images the names stand for, or null for the cluster's current images */
    CompletionStage<Resolved> resolved(
            DeploymentSpec spec,
            String deployment,
            String host,
            SnapshotEntry moment,
            Revision revision,
            Caller caller) {
        if (!deployment.isEmpty()) {
            caller.requireCovered("deployment name", deployment);
        }
        Identity identity = this.identity.get();
        FileExecutor io = this.io.get();
        return catalog.get()
                .current()
                .thenApplyAsync(
                        picture -> {
                            if (moment == null) {
                                spec.vms().forEach(vm -> SpecRights.requireSource(caller, picture, vm.base()));
                            }
                            String hostName = host.isEmpty() ? "" : picture.hostName(picture.hostNamed(host));
                            String here = picture.hostName(identity.hostId());
                            RevisionImages images = RevisionImages.of(revision);
                            List<VmEntry> unsized = spec.vms().stream()
                                    .map(vm -> SecretReferences.resolved(CpuBaseline.over(vm, picture), picture))
                                    .map(vm -> VmEntry.of(
                                            vm,
                                            moment == null
                                                    ? ResolvedSpec.of(vm, images.seenBy(vm, picture), disks)
                                                    : moment.begin(vm),
                                            deployment,
                                            hostName.isEmpty()
                                                            && !vm.extras()
                                                                    .folders()
                                                                    .isEmpty()
                                                    ? here
                                                    : hostName))
                                    .toList();
                            OwnVolumes volumes = new OwnVolumes(picture, spec, unsized);
                            List<VmEntry> entries = DockerVolumeSizes.applied(
                                    picture,
                                    spec.vms(),
                                    volumes.applied(
                                            FirstReplicaVolumes.applied(picture, deployment, unsized, volumes)));
                            entries.forEach(vm -> SpecRights.require(caller, vm.spec()));
                            for (int i = 0; !deployment.isEmpty() && i < entries.size(); i++) {
                                CopyNetworks.requireListed(
                                        spec.vms().get(i), entries.get(i).spec());
                            }
                            // A leader of 0.4 would drop these settings.
                            entries.stream()
                                    .flatMap(vm -> HostEntry.levelsFor(vm.spec()).stream())
                                    .distinct()
                                    .forEach(picture::requireLevel);
                            List<DiskResize> resizes =
                                    deployment.isEmpty() ? List.of() : disks.resizes(picture, spec, entries);
                            return new Resolved(picture, forAnyLeader(picture, entries), resizes, LiveChanges.NONE);
                        },
                        io);
    }
}
