package dev.stardust.ops.deployment;

import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Limits;
import dev.stardust.ops.resource.Deployments.MemberRevision;
import dev.stardust.ops.resource.Deployments.Summary;
import dev.stardust.ops.resource.Deployments.Version;
import dev.stardust.ops.resource.Vms.Vm;
import dev.stardust.ops.vm.VmService;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.CloneEntry;
import dev.stardust.vm.catalog.DeploymentEntry;
import dev.stardust.vm.catalog.DeploymentStatus;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Quota;
import dev.stardust.vm.catalog.Revision;
import dev.stardust.vm.catalog.RolloutEntry;
import dev.stardust.vm.spec.CloneSettings;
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
public record DeploymentViews(Supplier<Catalog> catalog, VmService vms) {

    public CompletionStage<Summary[]> list() {
        return vms.list().thenApply(all -> {
            Picture picture = catalog.get().now();
            Map<String, List<Vm>> byName = Stream.of(all).collect(Collectors.groupingBy(Vm::deployment));
            return picture.all(Kind.DEPLOYMENTS).keySet().stream()
                    .map(name -> summary(picture, name, byName.getOrDefault(name, List.of())))
                    .toArray(Summary[]::new);
        });
    }

    private static Summary summary(Picture picture, String name, List<Vm> its) {
        DeploymentStatus status = DeploymentStatus.of(picture, name);
        Integer size = size(picture, name);
        Predicate<String> isWanted = wanted(picture, name, its);
        List<Vm> wanted = its.stream().filter(vm -> isWanted.test(vm.name())).toList();
        NavigableMap<Integer, Revision> files = Revision.all(picture, name);
        Optional<CloneSettings> copy =
                CloneEntry.settingsOf(picture, name).filter(settings -> settings.restored() != null);
        Optional<CloneEntry> clone = picture.find(Kind.CLONES, name).filter(entry -> copy.isEmpty());
        return new Summary(
                name,
                its.size(),
                (int) wanted.stream()
                        .filter(vm -> Set.of("running", "sleeping").contains(vm.state()))
                        .count(),
                its.stream()
                        .mapToLong(vm -> picture.find(Kind.VMS, vm.name())
                                .map(entry -> Quota.countedMib(entry.spec()))
                                .orElse(vm.memoryMib()))
                        .sum(),
                files.isEmpty() ? 0 : files.lastKey(),
                size,
                (int) wanted.stream()
                        .flatMap(vm -> picture.find(Kind.VMS, vm.name()).stream())
                        .filter(status::isUpToDate)
                        .count(),
                picture.find(Kind.RESTORES, name).isPresent()
                        ? picture.all(Kind.RESTORES).get(name).hasFailed() ? "restore failed" : "restoring"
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

    private static Integer size(Picture picture, String name) {
        return DeploymentEntry.of(picture, name).orElseThrow().vms();
    }

    /** Accepts the VMs that the deployment's file has. The file is parsed only if there may be others. */
    private static Predicate<String> wanted(Picture picture, String name, List<Vm> its) {
        Integer size = size(picture, name);
        NavigableMap<Integer, Revision> files = Revision.all(picture, name);
        return size != null && its.size() > size && !files.isEmpty()
                ? files.lastEntry().getValue().vmNames()
                : vm -> true;
    }

    private static List<MemberRevision> members(Picture picture, String name, List<Vm> its) {
        DeploymentStatus status = DeploymentStatus.of(picture, name);
        Predicate<String> wanted = wanted(picture, name, its);
        return its.stream()
                .flatMap(vm -> picture.find(Kind.VMS, vm.name()).stream())
                .map(vm -> new MemberRevision(
                        vm.spec().name(),
                        status.revisionOf(picture, vm),
                        !wanted.test(vm.spec().name())
                                ? "surplus"
                                : status.isUpToDate(vm) ? "up to date" : "out of date",
                        vm.outdated()))
                .toList();
    }

    public CompletionStage<Deployments.Details> get(String name) {
        return vms.list().thenApply(all -> {
            Picture picture = catalog.get().now();
            picture.require(Kind.DEPLOYMENTS, "deployment", name);
            RolloutEntry rollout = picture.find(Kind.ROLLOUTS, name).orElse(null);
            List<Version> history = new ArrayList<>();
            Revision.all(picture, name).forEach((number, file) -> {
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
                    limits(picture.find(Kind.QUOTAS, name).orElse(new Quota(0, 0))),
                    summary(picture, name, its),
                    rollout == null ? null : rollout.failure(),
                    members(picture, name, its));
        });
    }

    private static List<Vm> of(String deployment, Vm[] all) {
        return Stream.of(all).filter(vm -> vm.deployment().equals(deployment)).toList();
    }

    static Limits limits(Quota quota) {
        return new Limits(quota.vms(), quota.memoryMib());
    }
}
