package dev.stardust.ops.workload.vm;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.move.ChosenMove;
import dev.stardust.scheduler.move.MigrationClient;
import dev.stardust.scheduler.move.MoveExecutor;
import dev.stardust.scheduler.move.MoveStep;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/** Moves VMs and volumes to other hosts, and cancels those moves. */
public record MigrationService(
        Supplier<Identity> identity,
        Supplier<StateCache> stateCache,
        Supplier<Hosts> actors,
        Supplier<HostClient> hostClient,
        Supplier<SchedulerClient> leader,
        Supplier<EventLog> eventLog) {
    /** Cancels a VM's move. Its current step may concern a VM that shares its volumes. */
    public CompletionStage<Named> cancel(String vm) {
        StateCache stateCache = this.stateCache.get();
        Hosts actors = this.actors.get();
        HostClient hostClient = this.hostClient.get();
        return MoveExecutor.cancel(stateCache, vm, () -> cancelStep(stateCache, actors, hostClient, vm))
                .thenApply(cancelled -> {
                    if (!cancelled) {
                        throw new ClusterException(ErrorCode.CONFLICT, Migrations.notMigrating(vm));
                    }
                    return new Named(vm);
                });
    }

    /** Returns false if no step runs. */
    private static CompletionStage<Boolean> cancelStep(
            StateCache stateCache, Hosts actors, HostClient hostClient, String vm) {
        return stateCache.current().thenCompose(state -> {
            state.placed(vm);
            List<String> group = MovePlan.sharingVolumes(state, vm);
            Optional<String> copy = group.stream()
                    .flatMap(each -> MovePlan.copyInProgress(state, each).stream())
                    .findFirst();
            String moving = group.stream()
                    .filter(each -> state.goingTo(each).isPresent())
                    .findFirst()
                    .orElse(vm);
            refuseRelocation(state, moving);
            return copy.map(reservation -> cancelCopy(stateCache, reservation).thenApply(cancelled -> true))
                    .orElseGet(() -> cancelMove(stateCache, actors, hostClient, state, moving));
        });
    }

    private static CompletionStage<Void> cancelCopy(StateCache stateCache, String reservation) {
        return stateCache.change("cancelling the copy of a volume", now -> {
            if (!now.isRelocating(reservation)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "cannot cancel the move: the copy of a volume has just ended. Try again");
            }
            return DrainPlan.cancelRelocation(now, reservation);
        });
    }

    private static CompletionStage<Boolean> cancelMove(
            StateCache stateCache, Hosts actors, HostClient hostClient, ClusterState state, String vm) {
        String source = state.placed(vm).host();

        if (state.isRelocating(vm)) {
            return stateCache
                    .change("cancelling the move of VM " + vm, now -> DrainPlan.cancelRelocation(now, vm))
                    .thenCompose(done -> MigrationClient.PATIENCE.repeatUntil(
                            view -> view.map(VmView::operation).isEmpty(), () -> hostClient.look(source, vm)))
                    .thenCompose(released -> awaitCancelled(stateCache, vm, source, MigrationClient.PATIENCE.start()));
        }
        return MigrationClient.requestCancel(actors, source, vm).thenCompose(answer -> {
            if (answer.noMigration()) {
                if (state.goingTo(vm).isPresent()) {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "cannot cancel the migration of VM " + vm + ": it is just starting or ending. Try again");
                }
                return CompletableFuture.completedStage(false);
            }
            if (answer.code() != null) {
                throw new ClusterException(answer.code(), answer.message());
            }
            return awaitCancelled(stateCache, vm, source, MigrationClient.PATIENCE.start());
        });
    }

    /** The drain would repeat a cancelled move. */
    static void refuseRelocation(ClusterState state, String vm) {
        if (state.isRelocating(vm)
                && state.find(Kind.DRAINS, state.placements().get(vm).host()).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot cancel the move of VM " + vm + ": it is stopped, and the drain of host "
                            + state.hostName(state.placements().get(vm).host())
                            + " is moving it. To keep it there, run 'stardust node ready "
                            + state.hostName(state.placements().get(vm).host()) + "' and cancel the move again");
        }
    }

    private static CompletionStage<Boolean> awaitCancelled(
            StateCache stateCache, String vm, String source, Retry retry) {
        return stateCache.current().thenCompose(state -> {
            if (!state.placed(vm).host().equals(source)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "too late to cancel the migration: VM " + vm + " has already moved");
            }

            return state.goingTo(vm).isEmpty()
                    ? CompletableFuture.completedStage(true)
                    : retry.later(() -> awaitCancelled(stateCache, vm, source, retry), () -> {
                        throw new ClusterException(
                                ErrorCode.TIMEOUT,
                                "the migration of " + vm + " has not stopped yet: check its state with 'stardust ps'");
                    });
        });
    }

    /**
     * Moves a VM in the way that its state allows, and reports the progress to the job.
     *
     * @param toHost null to let the scheduler choose
     * @param restart whether to shut the VM down and start it on the target
     */
    public CompletionStage<Migration> migrate(
            String vm, String toHost, boolean restart, MigrationOptions terms, Job job) {
        StateCache stateCache = this.stateCache.get();
        HostClient hostClient = this.hostClient.get();
        return stateCache.current().thenCompose(state -> {
            state.placed(vm);
            Optional<String> chosen = Optional.ofNullable(toHost).map(state::hostNamed);
            String source = state.requireAlive(vm);
            if (chosen.equals(Optional.of(source))) {
                throw new ClusterException(ErrorCode.CONFLICT, "VM " + vm + " is already on " + toHost);
            }
            return new MigrationJob(stateCache, hostClient, vm, job)
                    .run(executor(), state, chosen, restart ? ChosenMove.Mode.RESTART : ChosenMove.Mode.MIGRATE, terms);
        });
    }

    /** Moves a volume without any VM. {@code toHost} is null to let the scheduler choose. */
    public CompletionStage<Migration> moveVolume(String volume, String toHost, MigrationOptions terms, Job job) {
        return stateCache.get().current().thenCompose(state -> {
            MovePlan.requireMovableVolume(state, volume);
            String target = toHost == null
                    ? MovePlan.targetsOfVolume(state, HostView.of(state), volume)
                            .get(0)
                    : state.hostNamed(toHost);
            MoveStep.Offline move = MoveStep.Offline.ofVolume(state, volume, target, null, terms);
            if (target.equals(move.source())) {
                throw new ClusterException(ErrorCode.CONFLICT, "volume " + volume + " is already on " + toHost);
            }
            MovePlan.requireTargetOfVolume(state, volume, target);
            if (!state.living().contains(move.source())) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot move volume " + volume + ": its host " + state.hostName(move.source()) + " "
                                + state.stateOf(move.source()).words() + ". Try again when the host is back");
            }
            Function<MigrationProgress, Migration> view =
                    progress -> MoveViews.describe(volume, state.hostName(target), progress);
            return executor()
                    .run(move, progress -> job.partial(view.apply(progress)))
                    .thenApply(view);
        });
    }

    /** Returns an executor for one request to this node. */
    public MoveExecutor executor() {
        StateCache stateCache = this.stateCache.get();
        SchedulerClient leader = this.leader.get();
        return MoveExecutor.onNode(
                identity.get().hostId(),
                stateCache,
                hostClient.get(),
                eventLog.get(),
                step -> leader.start(stateCache.now(), step));
    }

    /** Returns how one VM of a plan moves, as the API names it. */
    public static String methodOf(MovePlan plan, String vm) {
        return plan.live().contains(vm) ? Moves.LIVE : plan.restarts().contains(vm) ? Moves.RESTART : Moves.OFFLINE;
    }
}
