package dev.stardust.scheduler.restore;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.host.HostWatch;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.PlacementRequest;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.RequestProgress;
import dev.stardust.scheduler.rollout.RolloutWriter;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.RestoreEntry;
import dev.stardust.vm.state.RestoreEntry.Phase;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Executes a {@link RestoreEntry} on the leader. No restored VM starts until all old ones have stopped, and all disks and volumes
 * are replaced. Blocks.
 */
final class RestoreExecutor {
    private static final Duration POLL_PERIOD = Duration.ofSeconds(1);

    /** How long a living host may keep refusing. A dead host is awaited for as long as it takes. */
    private static final RetryPolicy REFUSALS =
            RetryPolicy.everyMs(POLL_PERIOD.toMillis()).withinSeconds(90);

    private final StateCache stateCache;
    private final String deployment;
    private final String id;
    private final long term;
    private final Consumer<RequestProgress> progress;
    private final RestoreSteps steps;

    private RestoreExecutor(
            StateCache stateCache, HostClient hosts, String deployment, String id, Consumer<RequestProgress> progress) {
        this.stateCache = stateCache;
        this.deployment = deployment;
        this.id = id;
        this.progress = progress;
        term = stateCache.leaderTerm().orElse(0);
        steps = new RestoreSteps(stateCache, hosts, this::current);
    }

    static RequestPlan.Work work(String deployment, String id) {
        return (stateCache, hosts, progress) -> stateCache.holding(() -> CompletableFuture.runAsync(
                new RestoreExecutor(stateCache, hosts, deployment, id, progress)::run,
                Background.shared().executor("restore-" + deployment)));
    }

    /** Ends the work on this node. */
    private static final class Replaced extends RuntimeException {
        private static final long serialVersionUID = 1L;

        Replaced(RuntimeException result) {
            super(result);
        }
    }

    private void run() {
        try {
            List<String> failures = restore();
            write("finishing a restore", state -> {
                RestoreEntry entry = state.all(Kind.RESTORES).get(deployment);
                Op end = entry.phase() == Phase.STARTING
                        ? Kind.RESTORES.delete(deployment)
                        : Kind.RESTORES.put(deployment, entry.in(Phase.FAILED));
                return new Change<>(List.of(), List.of(end), null);
            });
            if (!failures.isEmpty()) {
                throw new ClusterException(ErrorCode.REFUSED, String.join("\n", failures));
            }
        } catch (Replaced e) {
            throw (RuntimeException) e.getCause();
        }
    }

    /** Returns the failures, for the user. */
    private List<String> restore() {
        Retry refusals = null;
        while (true) {
            ClusterState state = current();
            RestoreEntry entry = state.all(Kind.RESTORES).get(deployment);
            try {
                if (entry.phase() == Phase.STARTING) {
                    report(entry, "starting the VMs of " + deployment);
                    Optional<List<String>> failures = steps.startAll(entry);
                    if (failures.isPresent()) {
                        return failures.get();
                    }
                    enter(Phase.RESETTING, current());
                } else if (awaitsHost(state, entry)) {
                    refusals = null;
                    pause();
                } else {
                    report(entry, "giving the VMs of " + deployment + " the disks and volumes of " + entry.snapshot());
                    steps.resetAll(state, deployment, entry);
                    enter(Phase.STARTING, state);
                    refusals = null;
                }
            } catch (ClusterException | CompletionException e) {
                current();
                refusals = refusals == null ? REFUSALS.start() : refusals;
                if (Causes.of(e) instanceof HostWatch.HostGone) {
                    refusals = null;
                } else if (!refusals.failed()) {
                    return List.of(
                            "cannot restore " + deployment + " from " + entry.snapshot() + ": " + Causes.text(e)
                                    + "\nIts VMs may be only partly restored. Remove the cause, and restore it again with --forget, or remove it");
                }
                report(entry, "repeating a request for a VM or volume, which failed: " + Causes.text(e));
                pause();
            }
        }
    }

    /** Moves a VM off a dead host if that is safe. Returns false if all hosts that the restore needs are alive. */
    private boolean awaitsHost(ClusterState state, RestoreEntry entry) {
        for (String vm : state.index().vmsOf(deployment)) {
            String host = state.placed(vm).host();
            boolean killed = RestoreSteps.isKilled(state, entry, vm);
            if (state.living().contains(host) || (killed && !entry.vms().contains(vm))) {
                continue;
            }
            Optional<String> target = killed ? otherHost(state, entry, vm) : Optional.empty();
            if (target.isPresent()) {
                write("moving VM " + vm, now -> relocation(state, now, vm, target.get()));
            } else {
                report(
                        entry,
                        "waiting for " + state.hostName(host) + ", the host of VM " + vm
                                + ". If it is lost, run 'stardust rm --force " + vm + "'");
            }
            return true;
        }
        return false;
    }

    private static Optional<String> otherHost(ClusterState state, RestoreEntry entry, String name) {
        VmEntry vm = state.vms().get(name);
        boolean movable = vm.spec().extras().folders().isEmpty()
                && vm.spec().extras().volumes().stream()
                        .allMatch(mount -> entry.volumes().containsKey(mount.name())
                                && state.usersOf(mount.name()).size() == 1);
        return movable
                        && new Placer(HostView.of(state))
                                        .place(PlacementRequest.of(
                                                        state, vm, vm.spec().needs())
                                                .starting(state, vm.spec()))
                                instanceof Decision.Placed placed
                ? Optional.of(placed.hostId())
                : Optional.empty();
    }

    private static Change<Void> relocation(ClusterState planned, ClusterState now, String vm, String target) {
        Placement from = planned.placed(vm);
        if (!now.isAt(vm, from.host(), from.epoch()) || !now.hasKilled(from.host(), vm)) {
            return new Change<>(List.of(), List.of(), null);
        }
        VmEntry entry = now.vms().get(vm);
        List<Op> then = new ArrayList<>(FailoverPlan.handOver(
                now, new FailoverPlan.Step(vm, from, target, entry, "its host died during a restore")));
        then.addAll(List.of(Kind.GUARDS.delete(vm), Kind.VMS.put(vm, entry)));
        then.addAll(DiskReplicas.deleteAll(now, vm));
        return new Change<>(
                List.of(
                        now.unchanged(Kind.ALIVE, from.host()),
                        now.unchanged(Kind.VMS, vm),
                        now.unchanged(Kind.PLACEMENTS, vm)),
                then,
                null);
    }

    /** @param since the VMs must not have moved since this state */
    private void enter(Phase phase, ClusterState since) {
        write("continuing a restore", state -> {
            RestoreEntry entry = state.all(Kind.RESTORES).get(deployment);
            List<Compare> when = new ArrayList<>();
            List<Op> then = new ArrayList<>(List.of(Kind.RESTORES.put(deployment, entry.in(phase))));
            for (String vm : state.index().vmsOf(deployment)) {
                if (!state.placed(vm).equals(since.placements().get(vm))) {
                    return new Change<>(List.of(), List.of(), null);
                }
                when.addAll(List.of(state.unchanged(Kind.VMS, vm), state.unchanged(Kind.PLACEMENTS, vm)));
                then.add(Kind.GUARDS.delete(vm));
                if (entry.vms().contains(vm)) {
                    then.add(Kind.VMS.put(vm, state.vms().get(vm).confirmed()));
                }
            }
            return new Change<>(when, then, null);
        });
    }

    private void write(String what, Function<ClusterState, Change<Void>> change) {
        try {
            stateCache
                    .change(what, state -> {
                        Change<Void> own = change.apply(requireOwn(state));
                        List<Compare> when = new ArrayList<>(own.when());
                        when.addAll(List.of(new Compare.InTerm(term), state.unchanged(Kind.RESTORES, deployment)));
                        return new Change<Void>(when, own.then(), null);
                    })
                    .toCompletableFuture()
                    .join();
        } catch (CompletionException e) {
            throw handedOver(e);
        }
    }

    private ClusterState current() {
        try {
            return requireOwn(stateCache.current().toCompletableFuture().join());
        } catch (CompletionException e) {
            throw handedOver(e);
        }
    }

    private static Replaced handedOver(CompletionException failure) {
        return failure.getCause() instanceof Replaced replaced
                ? replaced
                : new Replaced(new RolloutWriter.HandedOver(failure));
    }

    private ClusterState requireOwn(ClusterState state) {
        if (stateCache.leaderTerm().orElse(-1) != term) {
            throw new Replaced(new RolloutWriter.HandedOver(null));
        }
        if (state.find(Kind.RESTORES, deployment)
                .filter(entry -> entry.id().equals(id))
                .isEmpty()) {
            throw new Replaced(new ClusterException(
                    ErrorCode.CONFLICT, "deployment " + deployment + " was removed or restored again meanwhile"));
        }
        return state;
    }

    private void report(RestoreEntry entry, String text) {
        progress.accept(RequestProgress.soFar(0, entry.vms().size(), text));
    }

    private static void pause() {
        LockSupport.parkNanos(POLL_PERIOD.toNanos());
    }
}
