package dev.stardust.ops.vm;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.Terms;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.scheduler.actor.Move;
import dev.stardust.scheduler.actor.MoveOffline;
import dev.stardust.scheduler.actor.Scheduler;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;

/** Moves VMs and volumes to other hosts, and cancels those moves. */
public record MigrationService(Supplier<Member> node) {
    /** Cancels the current step of a VM's move, which may concern a VM that shares its volumes. */
    public CompletionStage<Named> cancel(String vm) {
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
            picture.placed(vm);
            List<String> group = MovePlan.sharingVolumes(picture, vm);
            Optional<String> copy = group.stream()
                    .flatMap(each -> MovePlan.copyInProgress(picture, each).stream())
                    .findFirst();
            String moving = group.stream()
                    .filter(each -> picture.goingTo(each).isPresent())
                    .findFirst()
                    .orElse(vm);
            return copy.map(reservation -> cancelCopy(member, reservation))
                    .orElseGet(() -> cancelMove(member, picture, moving).thenAccept(stays -> {}))
                    .thenApply(cancelled -> new Named(vm));
        });
    }

    private static CompletionStage<Void> cancelCopy(Member member, String reservation) {
        return member.catalog().change("cancelling the copy of a volume", now -> {
            if (!now.isRelocating(reservation)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "cannot cancel the move: the copy of a volume has just ended. Try again");
            }
            return DrainPlan.cancelRelocation(now, reservation);
        });
    }

    private static CompletionStage<Named> cancelMove(Member member, Picture picture, String vm) {
        String source = picture.placed(vm).host();
        picture.requireUpgraded();
        refuseRelocation(picture, vm);
        if (picture.isRelocating(vm)) {
            return member.catalog()
                    .change("cancelling the move of VM " + vm, now -> DrainPlan.cancelRelocation(now, vm))
                    .thenCompose(done -> MigrationPoller.PATIENCE.repeatUntil(
                            view -> view.map(VmView::operation).isEmpty(),
                            () -> member.hostDesk().look(source, vm)))
                    .thenCompose(released -> awaitCancelled(member, vm, source, MigrationPoller.PATIENCE.start()));
        }
        return MigrationClient.requestCancel(member, source, vm).thenCompose(answer -> {
            if (answer.code() != null) {
                throw new ClusterException(answer.code(), answer.message());
            }
            return awaitCancelled(member, vm, source, MigrationPoller.PATIENCE.start());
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

    private static CompletionStage<Named> awaitCancelled(Member member, String vm, String source, Retry retry) {
        return member.catalog().current().thenCompose(picture -> {
            if (!picture.placed(vm).host().equals(source)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "too late to cancel the migration: VM " + vm + " has already moved");
            }

            return picture.goingTo(vm).isEmpty()
                    ? CompletableFuture.completedStage(new Named(vm))
                    : retry.later(() -> awaitCancelled(member, vm, source, retry), () -> {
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
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
            picture.placed(vm);
            Optional<String> chosen = Optional.ofNullable(toHost).map(picture::hostNamed);
            String source = picture.requireAlive(vm);
            if (chosen.equals(Optional.of(source))) {
                throw new ClusterException(ErrorCode.CONFLICT, "VM " + vm + " is already on " + toHost);
            }
            return new GroupMove(this, vm, restart, terms, job).start(picture, chosen);
        });
    }

    /**
     * Live-migrates a VM, and reports each round to the job.
     *
     * @param why the reason to record; see {@link Move}
     */
    public CompletionStage<Migration> migrate(String vm, String toHost, String why, Terms terms, Job job) {
        return node.get().catalog().current().thenCompose(picture -> {
            picture.requireAlive(vm);
            return migrateLive(picture, vm, picture.hostNamed(toHost), why, terms, job::partial);
        });
    }

    CompletionStage<Migration> migrateLive(
            Picture picture, String vm, String target, String why, Terms terms, Consumer<Migration> progress) {
        Member member = node.get();
        if (!terms.equals(Terms.USUAL)) {
            picture.requireUpgraded();
        }
        if (terms.postCopy()) {
            picture.requireLevel(HostEntry.LIVE_MOVE_LEVEL);
        }
        Placement place = picture.placed(vm);
        Attempt attempt = new Attempt(UUID.randomUUID().toString(), vm, place.host(), target, place.epoch());
        return run(
                        picture,
                        MigrationPoller.Subject.of(attempt),
                        progress,
                        replyTo -> new Move(attempt, why, terms, replyTo))
                .thenCompose(done -> terms.postCopy() && done.rounds().isEmpty()
                        ? awaitMemory(vm, target, done.to()).thenApply(complete -> done)
                        : CompletableFuture.completedStage(done))
                .thenApply(done -> {
                    String pause = done.pausedUs() == 0 ? "" : ", with a pause of " + done.pausedUs() / 1000 + " ms";
                    member.keepers()
                            .events()
                            .addForVm(
                                    vm,
                                    picture.idOf(vm),
                                    "has moved from " + picture.hostName(place.host()) + " to " + done.to() + pause);
                    return done;
                });
    }

    /** Follows a post-copy migration on its target, because the source's node has forgotten it in a restart. */
    private CompletionStage<Void> awaitMemory(String vm, String target, String targetName) {
        return RetryPolicy.POLL
                .repeatUntil(
                        view -> view == null || view.operation() == null,
                        () -> node.get().hostDesk().look(target).thenApply(views -> views.get(vm)))
                .thenAccept(view -> {
                    if (view == null) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "VM " + vm + " has left " + targetName
                                        + " or was removed while it fetched its memory: see 'stardust ps'");
                    }
                    requireNotFailed(view, targetName);
                });
    }

    static void requireNotFailed(VmView moved, String targetName) {
        if (moved.in(VmState.FAILED)) {
            throw new ClusterException(
                    ErrorCode.INTERNAL,
                    "VM " + moved.name() + " has moved to " + targetName + ", but failed there: " + moved.reason());
        }
    }

    /** @param name the VM or the volume that progress and errors name */
    CompletionStage<Migration> moveOffline(
            Picture picture,
            OfflineMove move,
            String name,
            Set<String> restarts,
            Terms terms,
            Consumer<Migration> progress) {
        return run(
                picture,
                MigrationPoller.Subject.of(move, name),
                progress,
                replyTo -> new MoveOffline(move, restarts, terms, replyTo));
    }

    /** Moves a volume without any VM. {@code toHost} is null to let the scheduler choose. */
    public CompletionStage<Migration> moveVolume(String volume, String toHost, Terms terms, Job job) {
        return node.get().catalog().current().thenCompose(picture -> {
            MovePlan.requireMovableVolume(picture, volume);
            String target = toHost == null
                    ? MovePlan.targetsOfVolume(picture, HostView.of(picture), volume)
                            .get(0)
                    : picture.hostNamed(toHost);
            OfflineMove move = OfflineMove.of(picture, List.of(), List.of(volume), target, null);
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
            return moveOffline(picture, move, volume, Set.of(), terms, job::partial);
        });
    }

    private CompletionStage<Migration> run(
            Picture picture,
            MigrationPoller.Subject move,
            Consumer<Migration> progress,
            Function<ActorRef<Scheduler.Decided>, Scheduler.Command> request) {
        Member member = node.get();
        String toName = picture.hostName(move.target());
        return member.leader()
                .decide("reserving capacity on " + toName, request)
                .thenCompose(
                        moving -> new MigrationPoller(member, move, picture.hostName(move.source()), toName, progress)
                                .poll(MigrationPoller.PATIENCE.start()));
    }

    /** Returns how one VM of a plan moves, as the API names it. */
    public static String methodOf(MovePlan plan, String vm) {
        return plan.live().contains(vm) ? Moves.LIVE : plan.restarts().contains(vm) ? Moves.RESTART : Moves.OFFLINE;
    }
}
