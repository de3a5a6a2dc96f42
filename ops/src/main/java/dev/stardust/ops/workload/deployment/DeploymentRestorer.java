package dev.stardust.ops.workload.deployment;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.ops.api.rights.SpecRights;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Effects;
import dev.stardust.ops.resource.Vms;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.deploy.VmWatch;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.restore.RestoreDeployment;
import dev.stardust.scheduler.restore.RestorePlan;
import dev.stardust.scheduler.snapshot.DeploymentSnapshotter;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.spec.CloneSettings.Previews;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RestoreEntry;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Restores a deployment from one of its snapshots, or starts a clone of one. The leader does the work. */
public record DeploymentRestorer(
        Supplier<StateCache> stateCache,
        Supplier<HostClient> hostClient,
        Supplier<SchedulerClient> leader,
        DeploymentSnapshotService snapshots,
        SpecResolver resolver,
        DeploymentViews views,
        PreviewKeys keys) {

    private static final int MIN_IDLE_S = 10;

    public CompletionStage<Plan> restore(String deployment, DeploymentSnapshots.Restore request, Job job) {
        String snapshot = DeploymentSnapshot.name(deployment, request.snapshot());
        List<String> news = new CopyOnWriteArrayList<>();
        Supplier<CompletionStage<RestorePlan.Wanted>> planned =
                () -> plannedRestore(deployment, snapshot, job.by(), job.caller());
        // It is planned first, so that a refused restore leaves no snapshot.
        return stateCache.get().holding(() -> views.history()
                .recordOutcome(deployment)
                .thenCompose(recorded -> planned.get())
                .thenCompose(wanted -> Boolean.TRUE.equals(request.forget())
                        ? CompletableFuture.completedStage(wanted)
                        : saveCurrentState(wanted, news, job).thenCompose(saved -> planned.get()))
                .thenCompose(wanted -> submit(wanted, news, job)));
    }

    private CompletionStage<RestorePlan.Wanted> plannedRestore(
            String deployment, String snapshot, String by, Caller caller) {
        return stateCache.get().current().thenCompose(state -> {
            Revision file = RevisionHistory.withChanges(
                    state,
                    deployment,
                    fileOf(state, snapshot, "restore of " + snapshot).madeBy(by));
            return wanted(snapshot, file, true, null, caller);
        });
    }

    public CompletionStage<Effects> effectsOfRestore(
            String deployment, DeploymentSnapshots.Restore request, Caller caller) {
        boolean forgets = Boolean.TRUE.equals(request.forget());
        return plannedRestore(deployment, DeploymentSnapshot.name(deployment, request.snapshot()), "", caller)
                .thenCompose(wanted -> {
                    ClusterState state = stateCache.get().now();
                    List<String> volumes = existingVolumes(state, wanted);
                    Effects.Builder effects = new Effects.Builder();
                    if (!forgets && hasStateToSave(state, deployment, volumes)) {
                        effects.add(Effects.Action.KEEPS, "the current state of {} as a new snapshot", deployment);
                    }
                    Effects.Action loss = forgets ? Effects.Action.DELETES : Effects.Action.REPLACES;
                    effects.addAll(loss, "the current content of volume(s) {}", volumes);
                    return PlanEffects.up(views.vms(), state, deployment).thenApply(up -> {
                        for (VmChange change : RestorePlan.of(state, wanted).changes()) {
                            if (change.kind() == VmChange.Kind.NEW) {
                                effects.add(Effects.Action.STARTS, "the new VM(s) {}", change.vm());
                            } else if (change.kind() != VmChange.Kind.STOP) {
                                effects.add(loss, "the current disks and memory of {}", change.vm());
                            } else if (up.contains(change.vm())) {
                                effects.add(Effects.Action.STOPS, "{}, which the snapshot lacks", change.vm());
                            }
                        }
                        return effects.build();
                    });
                });
    }

    private static List<String> existingVolumes(ClusterState state, RestorePlan.Wanted wanted) {
        return wanted.volumes().keySet().stream()
                .filter(state.volumes()::containsKey)
                .toList();
    }

    /** Fails if there is data that cannot be saved. */
    private static boolean hasStateToSave(ClusterState state, String deployment, List<String> volumes) {
        boolean hasVms = !state.index().vmsOf(deployment).isEmpty();
        if (!hasVms && !volumes.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "nothing was restored: " + deployment + " has no VMs, so its volumes cannot be saved first: "
                            + String.join(", ", volumes)
                            + ". Copy those that you need with 'stardust volume clone', and add --forget");
        }
        return hasVms;
    }

    private CompletionStage<?> saveCurrentState(RestorePlan.Wanted wanted, List<String> news, Job job) {
        String deployment = wanted.deployment();
        ClusterState state = stateCache.get().now();
        List<String> volumes = existingVolumes(state, wanted);
        if (!hasStateToSave(state, deployment, volumes)) {
            return CompletableFuture.completedStage(null);
        }
        return views.get(deployment)
                .thenCompose(details -> save(state, wanted, volumes, stoppedSharers(state, details.vms()), news, job))
                .exceptionally(failure -> {
                    throw new ClusterException(
                            ErrorCode.REFUSED,
                            "nothing was restored, because the current state cannot be saved: " + Causes.text(failure)
                                    + ". To discard the current VMs and the content of their volumes, add --forget");
                });
    }

    /** Returns the stopped VMs whose volumes another VM may be writing to, such as a service that was renamed. */
    private static Set<String> stoppedSharers(ClusterState state, List<Vms.Vm> vms) {
        return vms.stream()
                .filter(vm -> Set.of("stopped", "ended", "failed").contains(vm.state()))
                .map(Vms.Vm::name)
                .filter(vm -> writtenVolumes(state, vm)
                        .anyMatch(volume -> state.usersOf(volume).size() > 1))
                .collect(Collectors.toSet());
    }

    private static Stream<String> writtenVolumes(ClusterState state, String vm) {
        return state.find(Kind.VMS, vm).stream()
                .flatMap(entry -> entry.spec().extras().volumes().stream())
                .filter(mount -> !mount.readOnly())
                .map(VolumeMount::name);
    }

    /** @param withoutVolumes the VMs whose own snapshots cannot include their volumes */
    private CompletionStage<?> save(
            ClusterState state,
            RestorePlan.Wanted wanted,
            List<String> volumes,
            Set<String> withoutVolumes,
            List<String> news,
            Job job) {
        String deployment = wanted.deployment();
        String message = "before the restore of " + wanted.snapshot();
        List<String> others = outsideOfFile(state, wanted);
        Set<String> theirs = others.stream()
                .filter(vm -> !withoutVolumes.contains(vm))
                .flatMap(vm -> writtenVolumes(state, vm))
                .collect(Collectors.toSet());
        CompletionStage<?> saved = snapshots
                .take(
                        deployment,
                        true,
                        message,
                        DeploymentSnapshot.Origin.RESTORE,
                        volumes.stream()
                                .filter(volume -> !theirs.contains(volume))
                                .toList())
                .thenApply(whole -> report(deployment, news, "the current state is saved as " + whole.name(), job));
        SnapshotCoordinator coordinator = snapshots.snapshots().get();
        var label = new SnapshotCoordinator.Label(null, message, false, false, null, true);
        for (String vm : others) {
            saved = saved.thenCompose(before -> withoutVolumes.contains(vm)
                            ? coordinator.keepReplaced(state, vm, message)
                            : coordinator
                                    .create(vm, SnapshotOptions.WHOLE, label)
                                    .thenApply(own -> Optional.of(own.getKey())))
                    .thenAccept(own ->
                            own.ifPresent(name -> report(deployment, news, "VM " + vm + " is saved as " + name, job)));
        }
        return saved;
    }

    /** Returns the VMs that the restore replaces, but that a snapshot of the current revision does not include. */
    private static List<String> outsideOfFile(ClusterState state, RestorePlan.Wanted wanted) {
        Map.Entry<Integer, Revision> current =
                Revision.all(state, wanted.deployment()).lastEntry();
        return current == null || current.getValue().packed() == null
                ? List.of()
                : wanted.vms().stream()
                        .map(vm -> vm.spec().name())
                        .filter(state.vms()::containsKey)
                        .filter(current.getValue().vmNames().negate())
                        .toList();
    }

    public CompletionStage<Plan> clone(String deployment, DeploymentSnapshots.Clone request, Job job) {
        String name = request.name();
        Names.require("a deployment", name);
        job.caller().requireCovered("deployment name", name);
        if (request.ttlS() != null && request.ttlS() < 1) {
            throw new ClusterException(ErrorCode.USAGE, "--ttl must be at least one second: omit it to keep the clone");
        }
        if (request.idleS() != null && request.idleS() < MIN_IDLE_S) {
            throw new ClusterException(ErrorCode.USAGE, "--idle-timeout must be at least " + MIN_IDLE_S + " seconds");
        }
        return keys.create(name, Boolean.TRUE.equals(request.publicUrls()))
                .thenCompose(previews -> clone(deployment, request, previews, job));
    }

    private CompletionStage<Plan> clone(
            String deployment, DeploymentSnapshots.Clone request, Previews previews, Job job) {
        String name = request.name();
        boolean memory = !Boolean.FALSE.equals(request.memory());
        List<String> news = new CopyOnWriteArrayList<>();
        return stateCache.get().holding(() -> sourceOf(deployment, request, previews, memory, news, job)
                .thenCompose(snapshot -> stateCache.get().current().thenCompose(state -> {
                    Revision file = cloned(
                            state,
                            fileOf(state, snapshot, "clone of " + snapshot),
                            deployment,
                            request,
                            previews,
                            job.caller());
                    CloneEntry entry = new CloneEntry(snapshot, null, null, request.idleS(), Set.of(), Set.of());
                    return wanted(
                            snapshot,
                            RevisionHistory.withChanges(state, name, file.madeBy(job.by())),
                            memory,
                            request.ttlS() == null ? entry : entry.expiringIn(request.ttlS()),
                            job.caller());
                }))
                .thenCompose(wanted -> submit(wanted, news, job)));
    }

    /** Returns the snapshot to clone. A new one is taken only if the clone's name and file are valid. */
    private CompletionStage<String> sourceOf(
            String deployment,
            DeploymentSnapshots.Clone request,
            Previews previews,
            boolean memory,
            List<String> news,
            Job job) {
        return stateCache.get().current().thenCompose(state -> {
            if (request.name().equals(deployment)
                    || state.find(Kind.DEPLOYMENTS, request.name()).isPresent()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "the name " + request.name() + " is taken: choose another name for the clone");
            }
            if (!DeploymentSnapshot.all(state, request.name()).isEmpty()) {
                // They would be removed with the clone.
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "an earlier deployment named " + request.name()
                                + " still has snapshots: choose another name for the clone");
            }
            if (request.snapshot() != null) {
                return CompletableFuture.completedStage(DeploymentSnapshot.name(deployment, request.snapshot()));
            }
            DeploymentSnapshotter.members(state, deployment)
                    .forEach(vm -> SpecRights.requireSourceVm(job.caller(), state, vm));
            parse(cloned(
                            state,
                            Revision.all(state, deployment).lastEntry().getValue(),
                            deployment,
                            request,
                            previews,
                            job.caller()))
                    .vms()
                    .forEach(vm -> SpecRights.requireRoutes(job.caller(), vm.name(), vm.rules()));
            return snapshots
                    .take(
                            deployment,
                            memory,
                            "for the clone " + request.name(),
                            DeploymentSnapshot.Origin.CLONE,
                            List.of())
                    .thenApply(saved -> {
                        report(request.name(), news, "saved " + deployment + " as " + saved.name(), job);
                        return saved.name();
                    });
        });
    }

    private static Revision cloned(
            ClusterState state,
            Revision file,
            String original,
            DeploymentSnapshots.Clone request,
            Previews previews,
            Caller caller) {
        return file.overriding(CloneOverrides.completed(
                state,
                file,
                file.text(),
                request.name(),
                new CloneSettings(
                        CloneOverrides.originals(file, original),
                        Boolean.TRUE.equals(request.egress()),
                        Map.of(),
                        Set.of(),
                        null,
                        previews),
                DeployOverrides.parse(null, Objects.requireNonNullElse(request.ports(), List.of()))
                        .ports(),
                caller));
    }

    private static Revision fileOf(ClusterState state, String snapshot, String note) {
        DeploymentSnapshot.require(state, snapshot);
        Revision file = state.require(Kind.SNAPSHOT_FILES, "file of snapshot", snapshot);
        return Revision.of(file.file(), file.text(), file.counts(), note, true, Set.of())
                .overriding(file.overrides())
                .withImages(file.images());
    }

    private static DeploymentSpec parse(Revision file) {
        return SpecParser.parse(file.file(), file.text(), file.counts(), file.overridesOrNone());
    }

    private CompletionStage<RestorePlan.Wanted> wanted(
            String snapshot, Revision file, boolean memory, CloneEntry cloned, Caller caller) {
        DeploymentSpec target = parse(file);
        return resolver.resolved(target, target.name(), "", null, file, caller).thenApply(resolved -> {
            ClusterState state = resolved.clusterState();
            DeploymentSnapshot.require(state, snapshot)
                    .vms()
                    .forEach(member -> SpecRights.requireSource(caller, state, member.snapshot()));
            DeploymentSpec original = parse(fileOf(state, snapshot, ""));
            RestorePlan.Wanted wanted = new SnapshotVms(state, snapshot, original, target, resolved.vms(), memory)
                    .wanted(target, file, cloned);
            wanted.vms().forEach(vm -> SpecRights.require(caller, vm));
            wanted.volumes().keySet().forEach(volume -> caller.requireCovered("volume", volume));
            if (cloned != null && cloned.idleS() != null) {
                wanted.vms()
                        .forEach(vm -> SaveRestrictions.whySleepless(vm.spec()).ifPresent(why -> {
                            throw new ClusterException(
                                    ErrorCode.USAGE,
                                    "cannot use --idle-timeout, because VM "
                                            + vm.spec().name() + " cannot sleep: " + why);
                        }));
            }
            RestorePlan.of(state, wanted);
            return wanted;
        });
    }

    private CompletionStage<Plan> submit(RestorePlan.Wanted wanted, List<String> news, Job job) {
        String deployment = wanted.deployment();
        DeploymentSnapshot.require(stateCache.get().now(), wanted.snapshot())
                .notes()
                .forEach(note -> report(deployment, news, note, job));
        return leader.get()
                .decide("restoring " + deployment, replyTo -> RestoreDeployment.of(wanted, replyTo))
                .thenCompose(
                        decision -> leader.get()
                                .follow(
                                        decision,
                                        progress -> report(deployment, news, progress.message(), job),
                                        () -> stateCache
                                                .get()
                                                .now()
                                                .find(Kind.RESTORES, deployment)
                                                .filter(stored -> stored.id()
                                                        .equals(decision.decided()
                                                                .id()))
                                                .filter(stored -> !stored.hasFailed())
                                                .isPresent(),
                                        stored ->
                                                "the leader went down. The next leader finishes the work: see 'stardust deployment ls'"))
                .thenCompose(done -> views.get(deployment))
                .thenCompose(details -> {
                    if (stateCache
                            .get()
                            .now()
                            .find(Kind.RESTORES, deployment)
                            .filter(RestoreEntry::hasFailed)
                            .isPresent()) {
                        throw new ClusterException(
                                ErrorCode.REFUSED,
                                "the next leader could not finish the restore of " + deployment
                                        + ": restore it again to see the cause");
                    }
                    if (wanted.cloned() != null) {
                        portsOf(wanted).forEach(line -> report(deployment, news, line, job));
                        CloneOverrides.whyNoUrl(wanted.file()).ifPresent(why -> report(deployment, news, why, job));
                    }
                    return new VmWatch(stateCache.get(), hostClient.get())
                            .requireUp(
                                    wanted.vms().stream()
                                            .map(vm -> vm.spec().name())
                                            .toList(),
                                    "snapshot " + wanted.snapshot() + " was restored as " + deployment)
                            .thenApply(up -> new Plan(
                                            deployment, List.of(), null, null, details.vms(), null, List.copyOf(news))
                                    .withRoutes(details.routes()));
                });
    }

    private static Stream<String> portsOf(RestorePlan.Wanted wanted) {
        return wanted.vms().stream().flatMap(vm -> vm.spec().clusterInterface().stream()
                .flatMap(cluster -> cluster.ports().stream())
                .map(PublishedPort::port)
                .map(port -> "port " + port.guestPort() + "/" + port.transport() + " of " + vm.replicaGroup()
                        + " is published at " + Objects.requireNonNullElse(port.address(), "0.0.0.0") + ":"
                        + port.hostPort()));
    }

    private static List<String> report(String deployment, List<String> news, String line, Job job) {
        if (!line.isEmpty() && !news.contains(line)) {
            news.add(line);
            job.partial(new Plan(deployment, List.of(), null, null, null, null, List.copyOf(news)));
        }
        return news;
    }
}
