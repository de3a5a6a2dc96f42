package dev.stardust.scheduler.move;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.RegistryException;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** The state of one {@link ChosenMove} in its executor. Its stages run one after another. */
final class MoveRun {
    private static final RetryPolicy SAME_STEP = RetryPolicy.STEADY.attempts(3);

    private final MoveExecutor executor;
    private final Catalog catalog;
    private final HostDesk hosts;
    private final ChosenMove move;
    private final PendingMove entry;
    private final MoveExecutor.Listener listener;
    private final Retry retry = SAME_STEP.start();

    /** The name of the move's entry in the cluster state; null if it has none. */
    private final String name;

    /** Whether each failed step is repeated, because no user waits who could repeat the request. */
    private boolean unattended;

    /** The last step, if the scheduler has not confirmed its start. */
    private MoveStep unconfirmed;

    MoveRun(
            MoveExecutor executor,
            Catalog catalog,
            HostDesk hosts,
            String name,
            PendingMove entry,
            MoveExecutor.Listener listener) {
        this.executor = executor;
        this.catalog = catalog;
        this.hosts = hosts;
        this.name = name;
        this.move = entry.move();
        this.entry = entry;
        this.listener = listener;
    }

    ChosenMove move() {
        return move;
    }

    CompletionStage<Void> startWith(Picture picture, MovePlan plan) {
        return run(() -> step(picture, plan));
    }

    CompletionStage<Void> start() {
        return run(this::nextStep);
    }

    /** Continues another executor's move, whose last step may still be running. */
    CompletionStage<Void> resume() {
        unattended = true;
        return run(this::nextStepWhenIdle);
    }

    private CompletionStage<Void> run(Supplier<CompletionStage<Void>> first) {
        CompletionStage<Void> moved = attempt(first).exceptionallyCompose(this::explainRemainder);
        return moved.exceptionally(failure -> null)
                .thenCompose(
                        ended -> name == null || executor.isDeposed() ? moved : executor.delete(name, entry.owner()))
                .thenCompose(deleted -> moved);
    }

    private CompletionStage<Void> attempt(Supplier<CompletionStage<Void>> steps) {
        return CompletableFuture.completedStage(steps)
                .thenCompose(Supplier::get)
                .exceptionallyCompose(failure -> {
                    CompletionStage<Void> failed = CompletableFuture.failedStage(failure);
                    return mayRepeatAfter(Causes.of(failure))
                            ? retry.later(() -> attempt(this::nextStepWhenIdle), () -> failed)
                            : failed;
                });
    }

    private boolean mayRepeatAfter(Throwable failure) {
        boolean leaderLost = failure instanceof RegistryException
                || (unconfirmed != null && failure instanceof ClusterException e && e.code() == ErrorCode.TIMEOUT);
        return (name != null && leaderLost)
                || (unattended && obstacle(catalog.now()).isEmpty());
    }

    /** Returns why this executor must start no further step. */
    private Optional<ClusterException> obstacle(Picture picture) {
        PendingMove.Owner current = name == null
                ? entry.owner()
                : PendingMove.find(picture, name).map(PendingMove::owner).orElse(null);
        if (current == null) {
            return Optional.of(
                    new ClusterException(ErrorCode.REFUSED, "the move of VM " + move.vm() + " was cancelled"));
        }
        return current.equals(entry.owner()) && !executor.isDeposed()
                ? Optional.empty()
                : Optional.of(
                        new ClusterException(
                                ErrorCode.TIMEOUT,
                                "cannot follow the move of VM " + move.vm()
                                        + ": this node lost its connection to the cluster, and the leader continues the move. See 'stardust ps'"));
    }

    private CompletionStage<Void> nextStepWhenIdle() {
        Predicate<Picture> idle = picture -> !picture.living().contains(move.source())
                || obstacle(picture).isPresent()
                || move.vmsOn(picture, move.source()).stream()
                        .noneMatch(vm -> MovePlan.movingTo(picture, vm).isPresent());
        return RetryPolicy.STEADY.repeatUntil(idle, catalog::current).thenCompose(picture -> {
            if (unconfirmed != null && unconfirmed.hasArrived(picture)) {
                return follow(unconfirmed).thenCompose(done -> nextStep());
            }
            return nextStep();
        });
    }

    /** A VM without a status counts as running, so a rebalance never plans to move a VM that has stopped meanwhile. */
    private CompletionStage<Void> nextStep() {
        CompletionStage<Map<String, VmView>> status = move.mode().isLiveOnly()
                ? CompletableFuture.completedStage(Map.of())
                : hosts.look(move.source()).exceptionally(silent -> Map.of());
        return status.thenCompose(views -> catalog.current().thenCompose(picture -> planStep(picture, views)));
    }

    private CompletionStage<Void> planStep(Picture picture, Map<String, VmView> views) {
        List<String> left = move.vmsOn(picture, move.source());
        if (left.isEmpty() && move.vmsOn(picture, move.target()).isEmpty()) {
            unattended = false;
            throw move.superseded();
        }
        if (left.isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        Optional<ClusterException> obstacle = obstacle(picture);
        if (obstacle.isPresent()) {
            throw obstacle.get();
        }
        Optional<String> changed = entry.changedVm(picture);
        if (changed.isPresent()) { // The whole move ends, because moving only the others would split the group.
            unattended = false;
            throw ChosenMove.superseded(changed.get());
        }
        String vm = left.get(0);
        picture.requireAlive(vm);
        if (move.mode().isLiveOnly()) {
            picture.requireMovable(vm);
        }
        unattended |= move.mode() == ChosenMove.Mode.AUTO_REBALANCE && MovePlan.takesSteps(picture, vm);
        return step(picture, MovePlan.of(picture, vm, views, move.mode().restart()));
    }

    private CompletionStage<Void> step(Picture picture, MovePlan plan) {
        MoveStep step = MoveStep.next(picture, plan, move);
        unconfirmed = step;
        return executor.start(step)
                .thenCompose(started -> follow(step))
                .thenCompose(done ->
                        step.vms().containsAll(plan.vms()) ? CompletableFuture.completedStage(null) : nextStep());
    }

    private CompletionStage<Void> follow(MoveStep step) {
        unconfirmed = null;
        // A step that has started may interrupt the VMs, and a user has asked for that only once.
        unattended &= move.mode() == ChosenMove.Mode.AUTO_REBALANCE;
        return executor.follow(step, progress -> listener.progress(step, progress))
                .thenAccept(result -> {
                    listener.finished(step, result);
                    if (!step.vms().isEmpty()) { // A failed migration loses its copy, so copying again is no progress.
                        retry.reset();
                    }
                });
    }

    private CompletionStage<Void> explainRemainder(Throwable failure) {
        Picture picture = catalog.now();
        List<String> moved = move.vmsOn(picture, move.target());
        Optional<String> next = move.vmsOn(picture, move.source()).stream().findFirst();
        boolean takenOver = name != null
                && PendingMove.find(picture, name)
                        .filter(stored -> !stored.owner().equals(entry.owner()))
                        .isPresent();
        if (moved.isEmpty() || next.isEmpty() || takenOver) {
            return CompletableFuture.failedStage(failure);
        }
        return CompletableFuture.failedStage(new ClusterException(
                Causes.of(failure) instanceof ClusterException e ? e.code() : ErrorCode.INTERNAL,
                Causes.text(failure) + ". Already on " + picture.hostName(move.target()) + ": "
                        + String.join(", ", moved)
                        + ". Run 'stardust migrate " + next.get()
                        + "' to move the other VMs there, or 'stardust migrate "
                        + moved.get(0) + "' to move these back"));
    }
}
