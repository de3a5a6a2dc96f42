package dev.stardust.ops.vm;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.core.Terms;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.scheduler.actor.Leader;
import dev.stardust.scheduler.move.ChosenMove;
import dev.stardust.scheduler.move.MigrationClient;
import dev.stardust.scheduler.move.MoveExecutor;
import dev.stardust.scheduler.move.MoveStep;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/** Moves VMs and volumes to other hosts, and cancels those moves. */
public record MigrationService(
        Supplier<Identity> identity,
        Supplier<Catalog> catalog,
        Supplier<Hosts> actors,
        Supplier<HostDesk> hostDesk,
        Supplier<Leader> leader,
        Supplier<EventLog> eventLog) {
    /** Cancels a VM's move. Its current step may concern a VM that shares its volumes. */
    public CompletionStage<Named> cancel(String vm) {
        Catalog catalog = this.catalog.get();
        Hosts actors = this.actors.get();
        HostDesk hostDesk = this.hostDesk.get();
        return MoveExecutor.cancel(catalog, vm, () -> cancelStep(catalog, actors, hostDesk, vm))
                .thenApply(cancelled -> {
                    if (!cancelled) {
                        throw new ClusterException(ErrorCode.CONFLICT, Migrations.notMigrating(vm));
                    }
                    return new Named(vm);
                });
    }

    /** Returns false if no step runs. */
    private static CompletionStage<Boolean> cancelStep(Catalog catalog, Hosts actors, HostDesk hostDesk, String vm) {
        return catalog.current().thenCompose(picture -> {
            picture.placed(vm);
            List<String> group = MovePlan.sharingVolumes(picture, vm);
            Optional<String> copy = group.stream()
                    .flatMap(each -> MovePlan.copyInProgress(picture, each).stream())
                    .findFirst();
            String moving = group.stream()
                    .filter(each -> picture.goingTo(each).isPresent())
                    .findFirst()
                    .orElse(vm);
            refuseRelocation(picture, moving);
            return copy.map(reservation -> cancelCopy(catalog, reservation).thenApply(cancelled -> true))
                    .orElseGet(() -> cancelMove(catalog, actors, hostDesk, picture, moving));
        });
    }

    private static CompletionStage<Void> cancelCopy(Catalog catalog, String reservation) {
        return catalog.change("cancelling the copy of a volume", now -> {
            if (!now.isRelocating(reservation)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "cannot cancel the move: the copy of a volume has just ended. Try again");
            }
            return DrainPlan.cancelRelocation(now, reservation);
        });
    }

    private static CompletionStage<Boolean> cancelMove(
            Catalog catalog, Hosts actors, HostDesk hostDesk, Picture picture, String vm) {
        String source = picture.placed(vm).host();

        if (picture.isRelocating(vm)) {
            return catalog.change("cancelling the move of VM " + vm, now -> DrainPlan.cancelRelocation(now, vm))
                    .thenCompose(done -> MigrationClient.PATIENCE.repeatUntil(
                            view -> view.map(VmView::operation).isEmpty(), () -> hostDesk.look(source, vm)))
                    .thenCompose(released -> awaitCancelled(catalog, vm, source, MigrationClient.PATIENCE.start()));
        }
        return MigrationClient.requestCancel(actors, source, vm).thenCompose(answer -> {
            if (answer.noMigration()) {
                if (picture.goingTo(vm).isPresent()) {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "cannot cancel the migration of VM " + vm + ": it is just starting or ending. Try again");
                }
                return CompletableFuture.completedStage(false);
            }
            if (answer.code() != null) {
                throw new ClusterException(answer.code(), answer.message());
            }
            return awaitCancelled(catalog, vm, source, MigrationClient.PATIENCE.start());
        });
    }

    /** The drain would repeat a cancelled move. */
    static void refuseRelocation(Picture picture, String vm) {
        if (picture.isRelocating(vm)
                && picture.find(Kind.DRAINS, picture.placements().get(vm).host())
                        .isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot cancel the move of VM " + vm + ": it is stopped, and the drain of host "
                            + picture.hostName(picture.placements().get(vm).host())
                            + " is moving it. To keep it there, run 'stardust node ready "
                            + picture.hostName(picture.placements().get(vm).host()) + "' and cancel the move again");
        }
    }

    private static CompletionStage<Boolean> awaitCancelled(Catalog catalog, String vm, String source, Retry retry) {
        return catalog.current().thenCompose(picture -> {
            if (!picture.placed(vm).host().equals(source)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "too late to cancel the migration: VM " + vm + " has already moved");
            }

            return picture.goingTo(vm).isEmpty()
                    ? CompletableFuture.completedStage(true)
                    : retry.later(() -> awaitCancelled(catalog, vm, source, retry), () -> {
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
    public CompletionStage<Migration> migrate(String vm, String toHost, boolean restart, Terms terms, Job job) {
        Catalog catalog = this.catalog.get();
        HostDesk hostDesk = this.hostDesk.get();
        return catalog.current().thenCompose(picture -> {
            picture.placed(vm);
            Optional<String> chosen = Optional.ofNullable(toHost).map(picture::hostNamed);
            String source = picture.requireAlive(vm);
            if (chosen.equals(Optional.of(source))) {
                throw new ClusterException(ErrorCode.CONFLICT, "VM " + vm + " is already on " + toHost);
            }
            return new MigrationJob(catalog, hostDesk, vm, job)
                    .run(
                            executor(),
                            picture,
                            chosen,
                            restart ? ChosenMove.Mode.RESTART : ChosenMove.Mode.MIGRATE,
                            terms);
        });
    }

    /** Moves a volume without any VM. {@code toHost} is null to let the scheduler choose. */
    public CompletionStage<Migration> moveVolume(String volume, String toHost, Terms terms, Job job) {
        return catalog.get().current().thenCompose(picture -> {
            MovePlan.requireMovableVolume(picture, volume);
            String target = toHost == null
                    ? MovePlan.targetsOfVolume(picture, HostView.of(picture), volume)
                            .get(0)
                    : picture.hostNamed(toHost);
            MoveStep.Offline move = MoveStep.Offline.ofVolume(picture, volume, target, null, terms);
            if (target.equals(move.source())) {
                throw new ClusterException(ErrorCode.CONFLICT, "volume " + volume + " is already on " + toHost);
            }
            MovePlan.requireTargetOfVolume(picture, volume, target);
            if (!picture.living().contains(move.source())) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot move volume " + volume + ": its host " + picture.hostName(move.source()) + " "
                                + picture.stateOf(move.source()).words() + ". Try again when the host is back");
            }
            Function<MigrationProgress, Migration> view =
                    progress -> MoveViews.describe(volume, picture.hostName(target), progress);
            return executor()
                    .run(move, progress -> job.partial(view.apply(progress)))
                    .thenApply(view);
        });
    }

    /** Returns an executor for one request to this node. */
    public MoveExecutor executor() {
        Catalog catalog = this.catalog.get();
        Leader leader = this.leader.get();
        return MoveExecutor.onNode(
                identity.get().hostId(),
                catalog,
                hostDesk.get(),
                eventLog.get(),
                step -> leader.start(catalog.now(), step));
    }

    /** Returns how one VM of a plan moves, as the API names it. */
    public static String methodOf(MovePlan plan, String vm) {
        return plan.live().contains(vm) ? Moves.LIVE : plan.restarts().contains(vm) ? Moves.RESTART : Moves.OFFLINE;
    }
}
