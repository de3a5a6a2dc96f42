package dev.stardust.ops.workload.deployment;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Effects;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.workload.effects.VmEffects;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.StartOrder;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.RouteClaims;
import dev.stardust.vm.state.ScheduleEntry;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeOwner;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Stops and removes deployments. */
public record DeploymentTeardown(
        Supplier<StateCache> stateCache, VmService vms, DeploymentViews views, DeploymentData data) {
    /** Further requests wait here, because they would time out in the scheduler's queue. */
    private static final int MAX_OPEN_REQUESTS = 200;

    private static final int MAX_FAILURES = 20;
    private static final int MAX_VOLUMES_PER_CHANGE = 100;

    /** Tries every VM, also after a failure. */
    public CompletionStage<Plan> stop(String name, String caller) {
        requireNotHeld(name);
        return stopAll(name, caller);
    }

    public CompletionStage<Effects> effectsOfStop(String name) {
        requireNotHeld(name);
        return views.get(name).thenApply(details -> {
            ClusterState state = stateCache.get().now();
            return VmEffects.addStop(new Effects.Builder(), state, details.vms(), false)
                    .addAll(Effects.Action.STOPS, "the schedule(s) of {}", scheduledJobs(state, name))
                    .build();
        });
    }

    private static List<String> scheduledJobs(ClusterState state, String name) {
        return state.index().vmsOf(name).stream()
                .filter(vm -> state.vms().get(vm).ruled().schedule() != null)
                .toList();
    }

    private void requireNotHeld(String name) {
        if (RolloutEntry.held(stateCache.get().now(), name).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot stop deployment " + name
                            + ": its update is held after the canaries. Promote it or roll it back first, or stop single VMs with 'stardust stop'");
        }
    }

    private CompletionStage<Plan> stopAll(String name, String caller) {
        Map<String, String> failures = new ConcurrentSkipListMap<>();
        return views.history()
                .recordOutcome(name)
                .thenCompose(recorded -> suspendJobs(name))
                .thenCompose(suspended -> views.get(name))
                .thenCompose(details -> inStopOrder(
                        details.vms(), vm -> vms.shutDown(vm.name(), caller).exceptionally(failure -> {
                            // The host of a VM that a deploy has not reached does not know it.
                            if (!isNotFound(failure)) {
                                failures.put(vm.name(), "cannot stop " + vm.name() + ": " + Causes.text(failure));
                            }
                            return null;
                        })))
                .thenCompose(done -> views.get(name))
                .thenApply(details -> {
                    if (!failures.isEmpty()) {
                        throw new ClusterException(
                                ErrorCode.REFUSED,
                                failures.values().stream().limit(MAX_FAILURES).collect(Collectors.joining("\n")));
                    }
                    return new Plan(name, List.of(), null, null, details.vms());
                });
    }

    private CompletionStage<Void> suspendJobs(String name) {
        return stateCache
                .get()
                .change(
                        "suspending the jobs of " + name,
                        state -> new Change<>(
                                List.of(state.unchanged(Kind.DEPLOYMENTS, name)),
                                !scheduledJobs(state, name).isEmpty()
                                        ? List.of(Kind.SCHEDULES.put(name, ScheduleEntry.SUSPENDED))
                                        : List.of(),
                                null));
    }

    /** Acts on each VM after all VMs that depend on it. */
    private CompletionStage<Void> inStopOrder(List<Vms.Vm> all, Function<Vms.Vm, CompletionStage<Named>> action) {
        ClusterState state = stateCache.get().now();
        Function<Vms.Vm, RunPolicy> rules =
                vm -> state.find(Kind.VMS, vm.name()).map(VmEntry::ruled).orElse(RunPolicy.NONE);
        List<List<Vms.Vm>> stages = new StartOrder(all.stream().map(rules)).stages(all, rules);
        AsyncPermits permits = new AsyncPermits(MAX_OPEN_REQUESTS);
        CompletionStage<Void> done = CompletableFuture.completedStage(null);
        for (int i = stages.size() - 1; i >= 0; i--) {
            List<Vms.Vm> stage = stages.get(i);
            // Asynchronous, because a long run of requests that fail at once would overflow the stack.
            done = done.thenCompose(before -> CompletableFuture.allOf(stage.stream()
                    .map(vm -> permits.run(() -> Hosts.later(Duration.ZERO, () -> action.apply(vm))))
                    .toArray(CompletableFuture[]::new)));
        }
        return done;
    }

    private CompletionStage<Void> cancelRestore(String name) {
        return stateCache
                .get()
                .change(
                        "cancelling the restore of " + name,
                        state -> new Change<>(
                                List.of(),
                                state.find(Kind.RESTORES, name).stream()
                                        .map(restore -> Kind.RESTORES.delete(name))
                                        .toList(),
                                null));
    }

    /** A later deployment of this name must not get the anonymous volumes. */
    private CompletionStage<Void> markRemoved(String name, List<String> volumes) {
        CompletionStage<Void> done = CompletableFuture.completedStage(null);
        for (int i = 0; i < volumes.size(); i += MAX_VOLUMES_PER_CHANGE) {
            List<String> some = volumes.subList(i, Math.min(volumes.size(), i + MAX_VOLUMES_PER_CHANGE));
            done = done.thenCompose(before -> stateCache
                    .get()
                    .change("releasing the volumes of " + name, state -> VolumeOwner.removing(state, name, some)));
        }
        return done;
    }

    /** Halts a deploy in progress, which would otherwise start or roll back VMs during the removal. */
    private CompletionStage<Void> cancelRollout(String name) {
        return stateCache
                .get()
                .change(
                        "cancelling the deploy of " + name,
                        state -> new Change<>(
                                List.of(state.unchanged(Kind.ROLLOUTS, name)),
                                state.find(Kind.ROLLOUTS, name).filter(RolloutEntry::active).stream()
                                        .map(rollout -> Kind.ROLLOUTS.put(
                                                name, rollout.abandoned("the deployment is being removed")))
                                        .toList(),
                                null));
    }

    private CompletionStage<List<Vms.Vm>> oneOffVms(String name) {
        return vms.list().thenApply(all -> {
            ClusterState state = stateCache.get().now();
            return Stream.of(all)
                    .filter(vm -> state.find(Kind.VMS, vm.name())
                            .filter(entry -> name.equals(entry.oneOffOf()))
                            .isPresent())
                    .toList();
        });
    }

    private CompletionStage<Void> requireStopped(String name) {
        return views.get(name).thenAcceptBoth(oneOffVms(name), (details, oneOffs) -> Stream.concat(
                        details.vms().stream(), oneOffs.stream())
                .filter(vm -> !Set.of("stopped", "ended", "failed").contains(vm.state()))
                .findFirst()
                .ifPresent(vm -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "cannot remove deployment " + name + ": VM " + vm.name() + " is " + vm.state()
                                    + ". Stop its VMs first, or add --force");
                }));
    }

    /** The one-off VMs are removed first, because they are clients of the services and of the file servers. */
    private CompletionStage<Void> removeVms(String name, boolean force) {
        Function<Vms.Vm, CompletionStage<Named>> remove = vm -> vms.remove(vm.name(), force)
                // A one-off VM removes itself when it exits.
                .exceptionallyCompose(failure -> isNotFound(failure)
                        ? CompletableFuture.completedStage(null)
                        : CompletableFuture.failedStage(failure));
        return oneOffVms(name)
                .thenCompose(oneOffs -> inStopOrder(oneOffs, remove))
                .thenCompose(gone -> views.get(name))
                .thenCompose(details -> inStopOrder(details.vms(), remove));
    }

    private static boolean isNotFound(Throwable failure) {
        return Causes.of(failure) instanceof ClusterException e && e.code() == ErrorCode.NOT_FOUND;
    }

    /**
     * Removes no VM unless all of them may be removed.
     *
     * @param withData whether the volumes, networks and snapshots are removed too, also those that an earlier removal has left
     */
    public CompletionStage<Deployments.Removed> remove(String name, boolean force, boolean withData, Caller caller) {
        return stateCache.get().current().thenCompose(state -> {
            DeploymentData.Inventory inventory = DeploymentData.Inventory.of(state, name);
            if (removesOnlyData(state, name, withData)) {
                return data.remove(inventory, caller).thenApply(kept -> new Deployments.Removed(name, kept));
            }
            state.require(Kind.DEPLOYMENTS, "deployment", name);
            return (force ? CompletableFuture.<Void>completedStage(null) : requireStopped(name))
                    .thenCompose(allowed -> cancelRestore(name))
                    .thenCompose(cancelled -> cancelRollout(name))
                    .thenCompose(cancelled -> suspendJobs(name))
                    .thenCompose(suspended -> removeVms(name, force))
                    .thenCompose(gone -> markRemoved(name, inventory.volumes()))
                    .thenCompose(
                            gone -> withData ? data.remove(inventory, caller) : CompletableFuture.completedStage(null))
                    .thenCompose(kept -> data.removeIfClone(name).thenApply(ofClone -> kept))
                    .thenCompose(kept -> forget(name).thenApply(gone -> new Deployments.Removed(name, kept)));
        });
    }

    public CompletionStage<Effects> effectsOfRemoval(String name, boolean force, boolean withData, Caller caller) {
        return stateCache.get().current().thenCompose(state -> {
            Effects.Builder effects = new Effects.Builder();
            if (removesOnlyData(state, name, withData)) {
                data.addEffects(effects, state, name, List.of(), true, caller);
                return CompletableFuture.completedStage(effects.build());
            }
            state.require(Kind.DEPLOYMENTS, "deployment", name);
            List<String> names = state.vms().values().stream()
                    .filter(vm -> name.equals(vm.deployment()) || name.equals(vm.oneOffOf()))
                    .map(vm -> vm.spec().name())
                    .toList();
            return (force ? CompletableFuture.<Void>completedStage(null) : requireStopped(name))
                    .thenCompose(allowed -> vms.list(state, names))
                    .thenApply(all -> {
                        VmEffects.addRemoval(effects, state, List.of(all));
                        data.addEffects(effects, state, name, names, withData, caller);
                        return effects.add(Effects.Action.DELETES, "deployment {} with its history", name)
                                .build();
                    });
        });
    }

    /** Whether the request is for the data that an earlier removal has left. */
    private static boolean removesOnlyData(ClusterState state, String name, boolean withData) {
        return withData
                && state.find(Kind.DEPLOYMENTS, name).isEmpty()
                && DeploymentData.Inventory.of(state, name).hasData();
    }

    private CompletionStage<Named> forget(String name) {
        return stateCache.get().change("removing deployment " + name, state -> {
            if (!state.index().vmsOf(name).isEmpty()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot remove deployment " + name + ": it was deployed again during the removal");
            }
            List<Op> then = new ArrayList<>(List.of(Kind.DEPLOYMENTS.delete(name), Kind.QUOTAS.delete(name)));
            then.add(Kind.ROLLOUTS.delete(name));
            Stream.of(Kind.SCHEDULES, Kind.SNAPSHOT_SCHEDULES, Kind.CLONES, Kind.ADDRESS_SWAPS)
                    .forEach(kind -> then.add(kind.delete(name)));
            then.addAll(DeploymentStatus.deleteSteps(state, name));
            Revision.all(state, name)
                    .keySet()
                    .forEach(number -> then.add(Kind.REVISIONS.delete(Revision.name(name, number))));
            Set<String> named =
                    SecretReferences.namedBy(Revision.all(state, name).values());
            if (!named.isEmpty()) {
                then.addAll(SecretReferences.deleteUnused(state.with(then), version -> named.contains(version.getKey()))
                        .then());
            }
            return RouteClaims.following(
                    state,
                    name,
                    new Change<>(
                            List.of(state.unchanged(Kind.DEPLOYMENTS, name), state.unchanged(Kind.ROLLOUTS, name)),
                            then,
                            new Named(name)));
        });
    }
}
