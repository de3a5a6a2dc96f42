package dev.stardust.ops.workload.deployment;

import dev.stardust.ops.compose.EntryCounts;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Limits;
import dev.stardust.ops.resource.Deployments.MemberRevision;
import dev.stardust.ops.resource.Deployments.Summary;
import dev.stardust.ops.resource.Vms.Vm;
import dev.stardust.ops.workload.vm.HostReports;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Quota;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.StateCache;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/** Describes the existing deployments, their VMs and their revisions. */
public record DeploymentViews(Supplier<StateCache> stateCache, VmService vms) {

    public CompletionStage<Summary[]> list() {
        return stateCache.get().shown().thenCompose(state -> {
            Set<String> names = state.all(Kind.DEPLOYMENTS).keySet();
            List<String> members = DeploymentHealth.vmsOfAll(state);
            return HostReports.ask(vms.hostClient().get(), state, members).thenApply(reports -> names.stream()
                    .map(name -> summary(state, name, vmsOf(reports, name), DeploymentHealth.of(reports, name)))
                    .toArray(Summary[]::new));
        });
    }

    private List<Vm> vmsOf(HostReports reports, String name) {
        return List.of(vms.describe(
                reports, reports.state().index().vmsOf(name).stream().sorted().toList()));
    }

    /** Returns the revision outcomes that requests record before they change a deployment. */
    RevisionHistory history() {
        return new RevisionHistory(stateCache, vms.hostClient());
    }

    private static Summary summary(ClusterState state, String name, List<Vm> its, DeploymentHealth health) {
        DeploymentStatus status = DeploymentStatus.of(state, name);
        Services services = Services.of(state, name);
        Set<String> replicas = services.vms(false);
        Set<String> jobs = services.vms(true);
        List<Vm> wanted =
                its.stream().filter(vm -> replicas.contains(vm.name())).toList();
        NavigableMap<Integer, Revision> files = Revision.all(state, name);
        Optional<CloneSettings> copy =
                CloneEntry.settingsOf(state, name).filter(settings -> settings.restored() != null);
        Optional<CloneEntry> clone = state.find(Kind.CLONES, name).filter(entry -> copy.isEmpty());
        return new Summary(
                name,
                its.size(),
                (int) wanted.stream()
                        .filter(vm -> Set.of("running", "sleeping").contains(vm.state()))
                        .count(),
                its.stream()
                        .mapToLong(vm -> state.find(Kind.VMS, vm.name())
                                .map(entry -> Quota.countedMib(entry.spec()))
                                .orElse(vm.memoryMib()))
                        .sum(),
                files.isEmpty() ? 0 : files.lastKey(),
                replicas.size(),
                (int) wanted.stream()
                        .flatMap(vm -> state.find(Kind.VMS, vm.name()).stream())
                        .filter(status::isUpToDate)
                        .count(),
                state.find(Kind.RESTORES, name).isPresent()
                        ? state.all(Kind.RESTORES).get(name).hasFailed() ? "restore failed" : "restoring"
                        : status.rollout() == null
                                ? null
                                : status.rollout().state().label(),
                health.failing(),
                clone.map(CloneEntry::snapshot).orElse(null),
                clone.map(CloneEntry::expires).orElse(null),
                copy.map(settings ->
                                settings.originals().get(settings.originals().size() - 1))
                        .orElse(null),
                copy.map(CloneSettings::confines).orElse(null),
                health.state().label(),
                health.cause(),
                jobs.size(),
                (int) its.stream()
                        .filter(vm -> !replicas.contains(vm.name()) && !jobs.contains(vm.name()))
                        .count());
    }

    private static List<MemberRevision> members(ClusterState state, String name, List<Vm> its) {
        DeploymentStatus status = DeploymentStatus.of(state, name);
        Services services = Services.of(state, name);
        Set<String> wanted = new HashSet<>(services.vms(false));
        wanted.addAll(services.vms(true));
        return its.stream()
                .flatMap(vm -> state.find(Kind.VMS, vm.name()).stream())
                .map(vm -> new MemberRevision(
                        vm.spec().name(),
                        status.revisionOf(state, vm),
                        !wanted.contains(vm.spec().name())
                                ? "surplus"
                                : status.isUpToDate(vm) ? "up to date" : "out of date",
                        vm.outdated()))
                .toList();
    }

    public CompletionStage<Deployments.Details> get(String name) {
        return stateCache.get().shown().thenCompose(state -> {
            state.require(Kind.DEPLOYMENTS, "deployment", name);
            return HostReports.ask(vms.hostClient().get(), state, state.index().vmsOf(name))
                    .thenApply(reports -> details(reports, name));
        });
    }

    private Deployments.Details details(HostReports reports, String name) {
        ClusterState state = reports.state();
        DeploymentHealth health = DeploymentHealth.of(reports, name);
        List<Vm> its = vmsOf(reports, name);
        List<MemberRevision> members = members(state, name, its);
        Set<String> surplus = members.stream()
                .filter(member -> member.state().equals("surplus"))
                .map(MemberRevision::vm)
                .collect(Collectors.toSet());
        NavigableMap<Integer, Revision> files = Revision.all(state, name);
        Revision file = files.isEmpty() ? null : files.lastEntry().getValue();
        return new Deployments.Details(
                name,
                its,
                RevisionHistory.versions(state, name, health),
                limits(state.find(Kind.QUOTAS, name).orElse(new Quota(0, 0))),
                summary(state, name, its, health),
                state.find(Kind.ROLLOUTS, name).map(RolloutEntry::failure).orElse(null),
                members,
                file == null || file.packed() == null
                        ? Map.of()
                        : EntryCounts.of(file.file(), file.text(), file.counts()),
                file == null ? null : DeploymentChanges.previousRevision(files),
                PublishedPorts.of(
                        state,
                        its.stream().filter(vm -> !surplus.contains(vm.name())).toList()),
                state.find(Kind.SNAPSHOT_SCHEDULES, name)
                        .map(schedule ->
                                new DeploymentSnapshots.Schedule(schedule.everyS(), schedule.keep(), schedule.memory()))
                        .orElse(null),
                RouteViews.ofDeployment(state, name));
    }

    static Limits limits(Quota quota) {
        return new Limits(quota.vms(), quota.memoryMib());
    }
}
