package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Limits;
import dev.stardust.ops.resource.Deployments.MemberRevision;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Deployments.Summary;
import dev.stardust.ops.resource.Deployments.Version;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms.Vm;
import dev.stardust.vm.catalog.DeploymentStatus;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Quota;
import dev.stardust.vm.catalog.Revision;
import dev.stardust.vm.catalog.RolloutEntry;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Handles the API requests for existing deployments: list, inspect, scale, roll back, set a quota and remove. */
final class HistoryRoutes {
    private final Supplier<Member> node;
    private final VmRoutes vms;
    private final DeploymentRoutes deployments;

    HistoryRoutes(Supplier<Member> node, VmRoutes vms, DeploymentRoutes deployments) {
        this.node = node;
        this.vms = vms;
        this.deployments = deployments;
    }

    void addTo(Routes routes) {
        routes.on(Deployments.LIST, call -> list())
                .on(Deployments.GET, call -> get(call.word("deployment")))
                .on(
                        Deployments.SCALE,
                        call -> scale(call.word("deployment"), call.body().counts(), call.job()))
                .on(
                        Deployments.ROLL_BACK,
                        call -> rollBack(call.word("deployment"), call.body().revision(), call.job()))
                .on(Deployments.QUOTA, call -> setQuota(call.word("deployment"), call.body()))
                .on(Deployments.REMOVE, call -> remove(call.word("deployment"), call.is("force")));
    }

    /** A value of {@link Kind#DEPLOYMENTS}. */
    private record Size(Integer vms) {}

    private CompletionStage<Summary[]> list() {
        return vms.list().thenApply(all -> {
            Picture picture = node.get().catalog().now();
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
                status.rollout() == null ? null : status.rollout().state().label());
    }

    private static Integer size(Picture picture, String name) {
        return Json.read(picture.all(Kind.DEPLOYMENTS).get(name), Size.class).vms();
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

    private CompletionStage<Deployments.Details> get(String name) {
        return vms.list().thenApply(all -> {
            Picture picture = node.get().catalog().now();
            picture.require(Kind.DEPLOYMENTS, "deployment", name);
            RolloutEntry rollout = picture.find(Kind.ROLLOUTS, name).orElse(null);
            List<Version> history = new ArrayList<>();
            Revision.all(picture, name).forEach((number, file) -> {
                boolean unfinished = rollout != null && rollout.active() && rollout.revision() == number;
                history.add(new Version(
                        number,
                        file.made(),
                        file.note() + (unfinished ? ", " + rollout.state().label() : ""),
                        file.counts(),
                        file.packed() == null ? null : file.text()));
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

    private CompletionStage<NavigableMap<Integer, Revision>> history(String name) {
        return node.get().catalog().current().thenApply(picture -> {
            picture.require(Kind.DEPLOYMENTS, "deployment", name);
            picture.requireUpgraded();
            NavigableMap<Integer, Revision> all = Revision.all(picture, name);
            if (all.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "deployment " + name
                                + " has no stored file, because an older Stardust deployed it: run 'stardust deploy FILE'"
                                + " once more");
            }
            return all;
        });
    }

    private CompletionStage<Plan> scale(String name, Map<String, Integer> counts, Job job) {
        if (counts == null || counts.isEmpty() || counts.values().stream().anyMatch(Objects::isNull)) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the request needs the field 'counts', with a replica count for each name");
        }
        return history(name).thenCompose(all -> {
            Revision last = all.lastEntry().getValue();
            Map<String, Integer> both = new TreeMap<>(last.counts());
            both.putAll(counts);
            return redeploy(
                    last,
                    both,
                    counts.keySet(),
                    "scale to " + new TreeMap<>(counts).toString().replaceAll("[{}]", ""),
                    job);
        });
    }

    private CompletionStage<Plan> rollBack(String name, Integer number, Job job) {
        return history(name).thenCompose(all -> {
            Integer wanted = number == null ? previousRevision(all) : number;
            if (wanted == null || !all.containsKey(wanted)) {
                throw new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "deployment " + name + " has no " + (number == null ? "earlier revision" : "revision " + number)
                                + ": see 'stardust deployment history " + name + "'");
            }
            return redeploy(all.get(wanted), all.get(wanted).counts(), Set.of(), "rollback to " + wanted, job);
        });
    }

    /**
     * Returns the latest revision that differs from the current one, or null. A rolled-back update repeats a revision.
     */
    static Integer previousRevision(NavigableMap<Integer, Revision> all) {
        Revision now = all.lastEntry().getValue();
        return all.descendingMap().entrySet().stream()
                .filter(old -> !Arrays.equals(old.getValue().packed(), now.packed())
                        || !old.getValue().counts().equals(now.counts()))
                .map(Map.Entry::getKey)
                .findFirst()
                .orElse(null);
    }

    private CompletionStage<Plan> redeploy(
            Revision file, Map<String, Integer> counts, Set<String> scaled, String note, Job job) {
        return deployments.deployAgain(
                Revision.of(file.file(), file.text(), counts, note, true, Set.of()), scaled, job);
    }

    private CompletionStage<Limits> setQuota(String name, Limits wanted) {
        Names.require("a deployment", name);
        if ((wanted.vms() != null && wanted.vms() < 0) || (wanted.memoryMib() != null && wanted.memoryMib() < 0)) {
            throw new ClusterException(
                    ErrorCode.USAGE, "a quota cannot be negative: use a positive number, or 0 for no limit");
        }
        return node.get().catalog().change("setting the quota of " + name, picture -> {
            picture.requireUpgraded();
            Quota before = picture.find(Kind.QUOTAS, name).orElse(new Quota(0, 0));
            Quota quota = new Quota(
                    Objects.requireNonNullElse(wanted.vms(), before.vms()),
                    Objects.requireNonNullElse(wanted.memoryMib(), before.memoryMib()));
            Op write = quota.equals(new Quota(0, 0)) ? Kind.QUOTAS.delete(name) : Kind.QUOTAS.put(name, quota);
            return new Change<>(
                    List.of(picture.unchanged(Kind.QUOTAS, name)),
                    quota.equals(before) ? List.of() : List.of(write),
                    limits(quota));
        });
    }

    private static Limits limits(Quota quota) {
        return new Limits(quota.vms(), quota.memoryMib());
    }

    /** Removes no VM unless all of them may be removed. */
    private CompletionStage<Named> remove(String name, boolean force) {
        return get(name)
                .thenCompose(details -> {
                    details.vms().stream()
                            .filter(vm -> !force
                                    && !Set.of("stopped", "ended", "failed").contains(vm.state()))
                            .findFirst()
                            .ifPresent(vm -> {
                                throw new ClusterException(
                                        ErrorCode.CONFLICT,
                                        "cannot remove deployment " + name + ": VM " + vm.name() + " is " + vm.state()
                                                + ". Stop its VMs first, or add --force");
                            });
                    return CompletableFuture.allOf(details.vms().stream()
                            .map(vm -> vms.remove(vm.name(), force).toCompletableFuture())
                            .toArray(CompletableFuture[]::new));
                })
                .thenCompose(gone -> node.get().catalog().change("removing deployment " + name, picture -> {
                    if (picture.vms().values().stream()
                            .anyMatch(vm -> vm.deployment().equals(name))) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "cannot remove deployment " + name + ": it was deployed again during the removal");
                    }
                    List<Op> then = new ArrayList<>(List.of(Kind.DEPLOYMENTS.delete(name), Kind.QUOTAS.delete(name)));
                    then.add(Kind.ROLLOUTS.delete(name));
                    DeploymentStatus.stepKeys(picture, name).forEach(key -> then.add(Kind.ROLLOUT_STEPS.delete(key)));
                    Revision.all(picture, name)
                            .keySet()
                            .forEach(number -> then.add(Kind.REVISIONS.delete(Revision.name(name, number))));
                    return new Change<>(
                            List.of(picture.unchanged(Kind.DEPLOYMENTS, name), picture.unchanged(Kind.ROLLOUTS, name)),
                            then,
                            new Named(name));
                }));
    }
}
