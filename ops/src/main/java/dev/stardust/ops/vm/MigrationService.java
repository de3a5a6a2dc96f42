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
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;

/** Moves VMs and volumes to other hosts, and cancels those moves. */
public record MigrationService(Supplier<Member> node) {
    /** For a VM that starts, or falls asleep again, on its target. */
    private static final RetryPolicy SETTLING = RetryPolicy.POLL.withinSeconds(120);

    public CompletionStage<Named> cancel(String vm) {
        Member member = node.get();
        return member.catalog().current().thenCompose(picture -> {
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
            return member.hostDesk()
                    .look(source)
                    .exceptionally(silent -> Map.of())
                    .thenCompose(views -> {
                        MovePlan plan = MovePlan.of(
                                picture, vm, views, restart ? MovePlan.Restart.ALWAYS : MovePlan.Restart.NEVER);
                        String target = chosen.orElseGet(() -> plan.chooseTarget(picture));
                        boolean live = plan.method() == MovePlan.Method.LIVE;
                        boolean ran = views.containsKey(vm) && views.get(vm).in(VmState.RUNNING);
                        return (live
                                        ? migrateLive(picture, vm, target, null, terms, job)
                                        : moveOffline(picture, plan, target, terms, job))
                                .thenCompose(done -> live && ran
                                        ? CompletableFuture.completedStage(
                                                withOutcome(done, plan, VmState.RUNNING.label()))
                                        : settledState(plan, target, done.to())
                                                .thenApply(state -> withOutcome(done, plan, state)));
                    });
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
            return migrateLive(picture, vm, picture.hostNamed(toHost), why, terms, job);
        });
    }

    private CompletionStage<Migration> migrateLive(
            Picture picture, String vm, String target, String why, Terms terms, Job job) {
        Member member = node.get();
        if (!terms.equals(Terms.USUAL)) {
            picture.requireUpgraded();
        }
        Placement place = picture.placed(vm);
        Attempt attempt = new Attempt(UUID.randomUUID().toString(), vm, place.host(), target, place.epoch());
        return run(picture, MigrationPoller.Subject.of(attempt), job, replyTo -> new Move(attempt, why, terms, replyTo))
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

    private CompletionStage<Migration> moveOffline(
            Picture picture, MovePlan plan, String target, Terms terms, Job job) {
        String vm = plan.vms().get(0);
        if (terms.downtimeMs() != 0 && !plan.restarts().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot limit the downtime of VM " + vm + ": it moves by a restart. Omit --max-downtime");
        }
        OfflineMove move = OfflineMove.of(picture, plan.vms(), plan.volumes(), target, null);
        return run(
                picture,
                MigrationPoller.Subject.of(move, vm),
                job,
                replyTo -> new MoveOffline(move, plan.restarts(), terms, replyTo));
    }

    /** Moves a volume that no VM uses. {@code toHost} is null to let the scheduler choose. */
    public CompletionStage<Migration> moveVolume(String volume, String toHost, Terms terms, Job job) {
        return node.get().catalog().current().thenCompose(picture -> {
            MovePlan.requireMovableVolume(picture, volume);
            String target = toHost == null
                    ? MovePlan.chooseTargetOfVolume(HostView.of(picture), volume)
                    : picture.hostNamed(toHost);
            OfflineMove move = OfflineMove.of(picture, List.of(), List.of(volume), target, null);
            if (target.equals(move.source())) {
                throw new ClusterException(ErrorCode.CONFLICT, "volume " + volume + " is already on " + toHost);
            }
            if (!picture.living().contains(move.source())) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot move volume " + volume + ": its host " + picture.hostName(move.source()) + " "
                                + picture.stateOf(move.source()).words() + ". Try again when the host is back");
            }
            return run(
                    picture,
                    MigrationPoller.Subject.of(move, volume),
                    job,
                    replyTo -> new MoveOffline(move, Set.of(), terms, replyTo));
        });
    }

    private CompletionStage<Migration> run(
            Picture picture,
            MigrationPoller.Subject move,
            Job job,
            Function<ActorRef<Scheduler.Decided>, Scheduler.Command> request) {
        Member member = node.get();
        String toName = picture.hostName(move.target());
        return member.leader()
                .decide("reserving capacity on " + toName, request)
                .thenCompose(moving -> new MigrationPoller(member, move, picture.hostName(move.source()), toName, job)
                        .poll(MigrationPoller.PATIENCE.start()));
    }

    /** Waits until the moved VMs have restarted or fallen asleep again, and returns the state of the first. */
    private CompletionStage<String> settledState(MovePlan plan, String target, String targetName) {
        Map<String, Long> arrivedMs = new ConcurrentHashMap<>();
        Predicate<VmView> awaitsRestart = view -> plan.restarts().contains(view.name())
                && view.in(VmState.STOPPED, VmState.ENDED)
                && view.toRun()
                && arrivedMs.computeIfAbsent(view.name(), first -> view.sinceMs()) == view.sinceMs();
        // A VM that is missing has been removed in the meantime.
        Predicate<Map<String, VmView>> settled = views -> views != null
                && plan.vms().stream()
                        .map(views::get)
                        .filter(Objects::nonNull)
                        .noneMatch(view -> awaitsRestart.test(view) || view.operation() != null);
        return SETTLING.repeatUntil(
                        settled, () -> node.get().hostDesk().look(target).exceptionally(silent -> null))
                .thenApply(views -> {
                    String first = plan.vms().get(0);
                    if (views == null || (!plan.restarts().isEmpty() && !settled.test(views))) {
                        throw new ClusterException(
                                ErrorCode.TIMEOUT,
                                "VM " + first + " has moved to " + targetName
                                        + ", but is not ready there yet: see 'stardust ps'");
                    }
                    for (String vm : plan.restarts()) {
                        if (views.containsKey(vm) && views.get(vm).in(VmState.FAILED)) {
                            throw new ClusterException(
                                    ErrorCode.INTERNAL,
                                    "VM " + vm + " has moved to " + targetName + ", but failed there: "
                                            + views.get(vm).reason());
                        }
                    }
                    return views.containsKey(first) ? views.get(first).state() : VmState.GONE.label();
                });
    }

    /** Returns how one VM of a plan moves, as the API names it. */
    public static String methodOf(MovePlan plan, String vm) {
        return plan.method() == MovePlan.Method.LIVE
                ? Moves.LIVE
                : plan.restarts().contains(vm) ? Moves.RESTART : Moves.OFFLINE;
    }

    private static Migration withOutcome(Migration move, MovePlan plan, String state) {
        return new Migration(
                move.vm(),
                move.to(),
                move.phase(),
                move.totalMs(),
                move.pausedUs(),
                move.rounds(),
                move.bytes(),
                move.estimateMs(),
                move.slowedPercent(),
                move.going(),
                new Moves.Outcome(
                        methodOf(plan, move.vm()),
                        state,
                        plan.vms().subList(1, plan.vms().size())));
    }
}
