package dev.stardust.ops.workload.deployment;

import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.rights.SpecRights;
import dev.stardust.ops.host.disk.LargerDisks;
import dev.stardust.ops.resource.Deployments.Change;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.scheduler.deploy.DiskResize;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.LiveChanges;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.JobSchedule;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CpuBaseline;
import dev.stardust.vm.state.ExposedPorts;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RevisionImages;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Resolves the names in a deployment file against the cluster state, and describes the resulting changes. */
public record SpecResolver(
        Supplier<Identity> identity,
        Supplier<StateCache> stateCache,
        Supplier<HostClient> hostClient,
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
        requireLeaderReadsSchedules(wanted);
        return LiveChanges.ask(hostClient.get(), wanted.clusterState(), spec.name(), wanted.vms(), options)
                .thenApply(verdicts -> new Resolved(
                        wanted.clusterState(), wanted.vms(), wanted.resizes(), verdicts, wanted.purpose()));
    }

    /** A leader of 0.4 would neither refuse a changed image, nor keep a replaced disk as a snapshot. */
    private static void requireLeaderKeepsDisks(DeploymentSpec spec, Resolved wanted, DeployOptions options) {
        ClusterState state = wanted.clusterState();
        if (!state.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL)
                && new PreparedDeploy(spec.name(), wanted.vms(), options)
                        .dryRun(state).changes().stream().anyMatch(change -> change.savesDisk() != null)) {
            state.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
        }
    }

    /** A schedule that is deployed already stays valid, so that its file still deploys during an upgrade. */
    static void requireLeaderReadsSchedules(Resolved wanted) {
        ClusterState state = wanted.clusterState();
        for (VmEntry vm : wanted.vms()) {
            JobSchedule schedule = vm.ruled().schedule();
            if (schedule != null
                    && !schedule.isPortable()
                    && state.find(Kind.VMS, vm.spec().name())
                            .filter(stored -> schedule.equals(stored.ruled().schedule()))
                            .isEmpty()) {
                state.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
            }
        }
    }

    /** A leader of 0.4 would take the disks of an existing VM for disposable as soon as its file has {@code recreate}. */
    private static List<VmEntry> forAnyLeader(ClusterState state, List<VmEntry> wanted) {
        return state.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL)
                ? wanted
                : wanted.stream()
                        .map(vm -> state.find(Kind.VMS, vm.spec().name())
                                .map(vm::onKeptDisksOf)
                                .orElse(vm))
                        .toList();
    }

    /** Returns the VMs that the current revision already lacks, and that are stopped. A deploy changes nothing about them. */
    CompletionStage<Set<String>> stoppedSurplus(Resolved wanted, String deployment) {
        ClusterState state = wanted.clusterState();
        Map.Entry<Integer, Revision> current = Revision.all(state, deployment).lastEntry();
        Set<String> surplus =
                new HashSet<>(current == null ? Set.of() : state.index().vmsOf(deployment));
        wanted.vms().forEach(vm -> surplus.remove(vm.spec().name()));
        if (!surplus.isEmpty()) {
            surplus.removeIf(current.getValue().vmNames());
        }
        CompletionStage<Set<String>> stopped = CompletableFuture.completedStage(new HashSet<>());
        for (String host : surplus.stream()
                .map(vm -> state.placed(vm).host())
                .distinct()
                .filter(state.living()::contains)
                .toList()) {
            stopped = stopped.thenCombine(
                    hostClient.get().look(host).exceptionally(silent -> Map.of()), (found, views) -> {
                        views.values().stream()
                                .filter(view -> surplus.contains(view.name())
                                        && state.placed(view.name()).host().equals(host))
                                .filter(view -> view.rests() && !view.toRun())
                                .forEach(view -> found.add(view.name()));
                        return found;
                    });
        }
        return stopped;
    }

    /** @param stopped see {@link #stoppedSurplus} */
    static Plan describe(Resolved wanted, String deployment, List<VmChange> changes, Set<String> stopped) {
        ClusterState state = wanted.clusterState();
        Map<String, ResolvedSpec> specs = new HashMap<>();
        wanted.vms().forEach(vm -> specs.put(vm.spec().name(), vm.spec()));
        List<Change> all = changes.stream()
                .map(change -> new Change(
                        change.vm(),
                        stopped.contains(change.vm()) ? VmChange.Kind.GONE.label() : change.label(),
                        state.hostName(change.host()),
                        change.freshDisk(),
                        change.olderImage(),
                        change.differences(),
                        wanted.verdicts().needsRestart().get(change.vm()),
                        change.drift(),
                        state.find(Kind.HOSTS, change.host())
                                .filter(host -> specs.containsKey(change.vm()))
                                .flatMap(host -> host.warningFor(specs.get(change.vm())))
                                .orElse(null),
                        change.savesDisk(),
                        stopped.contains(change.vm()) ? true : null))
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
        return stateCache
                .get()
                .current()
                .thenApplyAsync(
                        state -> {
                            if (moment == null) {
                                spec.vms().forEach(vm -> SpecRights.requireSource(caller, state, vm.base()));
                            }
                            String hostName = host.isEmpty() ? "" : state.hostName(state.hostNamed(host));
                            String here = state.hostName(identity.hostId());
                            RevisionImages images = RevisionImages.of(revision);
                            List<VmEntry> unsized = spec.vms().stream()
                                    .map(vm -> SecretReferences.resolved(CpuBaseline.over(vm, state), state))
                                    .map(vm -> VmEntry.of(
                                                    vm,
                                                    moment == null
                                                            ? ResolvedSpec.of(vm, images.seenBy(vm, state), disks)
                                                            : moment.begin(vm),
                                                    deployment,
                                                    hostName.isEmpty()
                                                                    && !vm.extras()
                                                                            .folders()
                                                                            .isEmpty()
                                                            ? here
                                                            : hostName)
                                            .toBuilder()
                                            .exposedPorts(ExposedPorts.ofImage(vm, images.seenBy(vm, state)))
                                            .build())
                                    .toList();
                            OwnVolumes volumes = new OwnVolumes(state, spec, unsized);
                            List<VmEntry> entries = DockerVolumeSizes.applied(
                                    state,
                                    spec.vms(),
                                    volumes.applied(FirstReplicaVolumes.applied(state, deployment, unsized, volumes)));
                            entries.forEach(vm -> SpecRights.require(caller, vm));
                            for (int i = 0; !deployment.isEmpty() && i < entries.size(); i++) {
                                CopyNetworks.requireListed(
                                        spec.vms().get(i), entries.get(i).spec());
                            }
                            // A leader of 0.4 would drop these settings.
                            entries.stream()
                                    .flatMap(vm -> HostEntry.levelsFor(vm.spec()).stream())
                                    .distinct()
                                    .forEach(state::requireLevel);
                            if ((spec.update() != null && spec.update().hasNewSettings())
                                    || spec.vms().stream()
                                            .anyMatch(vm -> vm.rules().controlsUpdates()
                                                    || !vm.rules().http().isEmpty())) {
                                state.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
                            }
                            List<DiskResize> resizes =
                                    deployment.isEmpty() ? List.of() : disks.resizes(state, spec, entries);
                            return new Resolved(state, forAnyLeader(state, entries), resizes, LiveChanges.NONE);
                        },
                        io);
    }
}
