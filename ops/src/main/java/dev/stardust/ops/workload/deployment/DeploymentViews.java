package dev.stardust.ops.workload.deployment;

import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Limits;
import dev.stardust.ops.resource.Deployments.MemberRevision;
import dev.stardust.ops.resource.Deployments.Summary;
import dev.stardust.ops.resource.Deployments.Version;
import dev.stardust.ops.resource.Vms.Vm;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentEntry;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Quota;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.StateCache;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Describes the existing deployments, their VMs and their revisions. */
public record DeploymentViews(Supplier<StateCache> stateCache, VmService vms) {

    public CompletionStage<Summary[]> list() {
        return vms.list().thenApply(all -> {
            ClusterState state = stateCache.get().now();
            Map<String, List<Vm>> byName = Stream.of(all).collect(Collectors.groupingBy(Vm::deployment));
            return state.all(Kind.DEPLOYMENTS).keySet().stream()
                    .map(name -> summary(state, name, byName.getOrDefault(name, List.of())))
                    .toArray(Summary[]::new);
        });
    }

    private static Summary summary(ClusterState state, String name, List<Vm> its) {
        DeploymentStatus status = DeploymentStatus.of(state, name);
        Integer size = size(state, name);
        Predicate<String> isWanted = wanted(state, name, its);
        List<Vm> wanted = its.stream().filter(vm -> isWanted.test(vm.name())).toList();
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
                size,
                (int) wanted.stream()
                        .flatMap(vm -> state.find(Kind.VMS, vm.name()).stream())
                        .filter(status::isUpToDate)
                        .count(),
                state.find(Kind.RESTORES, name).isPresent()
                        ? state.all(Kind.RESTORES).get(name).hasFailed() ? "restore failed" : "restoring"
                        : status.rollout() == null
                                ? null
                                : status.rollout().state().label(),
                (int) wanted.stream().filter(DeploymentViews::isFailing).count(),
                clone.map(CloneEntry::snapshot).orElse(null),
                clone.map(CloneEntry::expires).orElse(null),
                copy.map(settings ->
                                settings.originals().get(settings.originals().size() - 1))
                        .orElse(null),
                copy.map(CloneSettings::confines).orElse(null));
    }

    private static boolean isFailing(Vm vm) {
        return "unhealthy".equals(vm.health())
                || Set.of("failed", "lost").contains(vm.state())
                || (vm.state().equals("ended") && vm.exitCode() != null && vm.exitCode() != 0);
    }

    private static Integer size(ClusterState state, String name) {
        return DeploymentEntry.of(state, name).orElseThrow().vms();
    }

    /** Accepts the VMs that the deployment's file has. The file is parsed only if there may be others. */
    private static Predicate<String> wanted(ClusterState state, String name, List<Vm> its) {
        Integer size = size(state, name);
        NavigableMap<Integer, Revision> files = Revision.all(state, name);
        return size != null && its.size() > size && !files.isEmpty()
                ? files.lastEntry().getValue().vmNames()
                : vm -> true;
    }

    private static List<MemberRevision> members(ClusterState state, String name, List<Vm> its) {
        DeploymentStatus status = DeploymentStatus.of(state, name);
        Predicate<String> wanted = wanted(state, name, its);
        return its.stream()
                .flatMap(vm -> state.find(Kind.VMS, vm.name()).stream())
                .map(vm -> new MemberRevision(
                        vm.spec().name(),
                        status.revisionOf(state, vm),
                        !wanted.test(vm.spec().name())
                                ? "surplus"
                                : status.isUpToDate(vm) ? "up to date" : "out of date",
                        vm.outdated()))
                .toList();
    }

    public CompletionStage<Deployments.Details> get(String name) {
        return vms.list().thenApply(all -> {
            ClusterState state = stateCache.get().now();
            state.require(Kind.DEPLOYMENTS, "deployment", name);
            RolloutEntry rollout = state.find(Kind.ROLLOUTS, name).orElse(null);
            List<Version> history = new ArrayList<>();
            Revision.all(state, name).forEach((number, file) -> {
                boolean unfinished = rollout != null && rollout.unfinished() && rollout.revision() == number;
                history.add(new Version(
                        number,
                        file.made(),
                        file.note() + (unfinished ? ", " + rollout.state().label() : ""),
                        file.counts(),
                        file.packed() == null ? null : file.text(),
                        file.overrides() == null ? null : file.overrides().options()));
            });
            List<Vm> its = of(name, all);
            return new Deployments.Details(
                    name,
                    its,
                    history,
                    limits(state.find(Kind.QUOTAS, name).orElse(new Quota(0, 0))),
                    summary(state, name, its),
                    rollout == null ? null : rollout.failure(),
                    members(state, name, its));
        });
    }

    private static List<Vm> of(String deployment, Vm[] all) {
        return Stream.of(all).filter(vm -> vm.deployment().equals(deployment)).toList();
    }

    static Limits limits(Quota quota) {
        return new Limits(quota.vms(), quota.memoryMib());
    }
}
