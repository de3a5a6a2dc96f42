package dev.stardust.ops.vm;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.migration.core.Terms;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.ops.resource.Vms.Round;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VolumeEntry;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Runs the steps of a user's request to move a VM, and the VMs that share its volumes, one after another. The cluster
 * is consistent after each step, so a new request continues an interrupted one.
 */
final class GroupMove {
    /** For a VM that starts, or falls asleep again, on its target. */
    private static final RetryPolicy SETTLING = RetryPolicy.POLL.withinSeconds(120);

    /** For the source to give up its copies of the volumes. */
    private static final RetryPolicy RELEASE = RetryPolicy.POLL.withinSeconds(10);

    private final MigrationService service;
    private final Member member;
    private final String vm;
    private final MovePlan.Restart restart;
    private final Terms terms;
    private final Job job;

    private final List<Migration> finished = new ArrayList<>();
    private final Set<String> restarted = new HashSet<>();
    private String source;
    private String target;
    private MovePlan first;

    /** The step that has moved the requested VM, and the API's name for its method. */
    private Migration own;

    private String method;

    GroupMove(MigrationService service, String vm, boolean restart, Terms terms, Job job) {
        this.service = service;
        this.member = service.node().get();
        this.vm = vm;
        this.restart = restart ? MovePlan.Restart.ALWAYS : MovePlan.Restart.NEVER;
        this.terms = terms;
        this.job = job;
    }

    /** @param chosen the id of the target host; empty to let the scheduler choose */
    CompletionStage<Migration> start(Picture picture, Optional<String> chosen) {
        source = picture.placed(vm).host();
        return lookAtSource().thenCompose(views -> {
            first = MovePlan.of(picture, vm, views, restart);
            target = chosen.orElseGet(() -> first.chooseTarget(picture));
            first.requireTarget(picture, target);
            if (terms.downtimeMs() != 0 && !first.restarts().isEmpty()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot limit the downtime of VM " + String.join(", ", first.restarts())
                                + ": it moves by a restart. Omit --max-downtime");
            }
            if (terms.postCopy() && first.live().isEmpty() && !first.restarts().isEmpty()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot move VM " + vm + " by post-copy: it moves by a restart. Omit --post-copy");
            }
            boolean ran = views.containsKey(vm) && views.get(vm).in(VmState.RUNNING);
            return step(picture, first)
                    .exceptionallyCompose(this::explainRemainder)
                    .thenCompose(moved -> ran && first.live().contains(vm) && restarted.isEmpty()
                            ? CompletableFuture.completedStage(VmState.RUNNING.label())
                            : settledState(picture.hostName(target)))
                    .thenApply(this::result);
        });
    }

    private CompletionStage<Map<String, VmView>> lookAtSource() {
        return member.hostDesk().look(source).exceptionally(silent -> Map.of());
    }

    private CompletionStage<Void> step(Picture picture, MovePlan plan) {
        Optional<OfflineMove> offline = plan.offlineStep(picture, target, null);
        List<String> moving =
                offline.map(move -> List.copyOf(move.vms().keySet())).orElse(List.of(plan.next()));
        Consumer<Migration> progress = soFar -> job.partial(afterEarlierSteps(soFar));
        CompletionStage<Migration> done = offline.map(move -> move.copies()
                        ? service.moveOffline(picture, move, move.volumes().get(0), Set.of(), terms, progress)
                        : service.moveOffline(picture, move, plan.next(), plan.restarts(), terms, progress))
                .orElseGet(() -> service.migrateLive(picture, plan.next(), target, null, terms, progress));
        return done.thenCompose(result -> {
            finished.add(result);
            plan.restarts().stream().filter(moving::contains).forEach(restarted::add);
            if (moving.contains(vm)) {
                own = result;
                method = MigrationService.methodOf(plan, vm);
            }
            return moving.containsAll(plan.vms()) ? awaitRelease() : nextStep();
        });
    }

    private CompletionStage<Void> nextStep() {
        return lookAtSource().thenCompose(views -> member.catalog().current().thenCompose(picture -> remaining(picture)
                .findFirst()
                .map(next -> step(picture, MovePlan.of(picture, next, views, restart)))
                .orElseGet(this::awaitRelease)));
    }

    private Stream<String> remaining(Picture picture) {
        return first.vms().stream().filter(each -> picture.isOn(each, source));
    }

    /** Lets the user write to the volumes as soon as the command returns. A late release is no failure of the move. */
    private CompletionStage<Void> awaitRelease() {
        Predicate<Picture> released =
                picture -> first.volumes().stream().allMatch(volume -> picture.find(Kind.VOLUMES, volume)
                        .map(VolumeEntry::copyOn)
                        .isEmpty());
        return first.volumes().isEmpty()
                ? CompletableFuture.completedStage(null)
                : RELEASE.repeatUntil(released, member.catalog()::shown).thenAccept(picture -> {});
    }

    private CompletionStage<Void> explainRemainder(Throwable failure) {
        Picture picture = member.catalog().now();
        List<String> moved =
                first.vms().stream().filter(each -> picture.isOn(each, target)).toList();
        Optional<String> next = remaining(picture).findFirst();
        if (moved.isEmpty() || next.isEmpty()) {
            return CompletableFuture.failedStage(failure);
        }
        return CompletableFuture.failedStage(new ClusterException(
                Causes.of(failure) instanceof ClusterException e ? e.code() : ErrorCode.INTERNAL,
                Causes.text(failure) + ". Already on " + picture.hostName(target) + ": " + String.join(", ", moved)
                        + ". Run 'stardust migrate " + next.get()
                        + "' to move the other VMs there, or 'stardust migrate "
                        + moved.get(0) + "' to move these back"));
    }

    /** Waits until the moved VMs have restarted or fallen asleep again, and returns the state of the requested VM. */
    private CompletionStage<String> settledState(String targetName) {
        Map<String, Long> arrivedMs = new ConcurrentHashMap<>();
        Predicate<VmView> awaitsRestart = view -> restarted.contains(view.name())
                && view.in(VmState.STOPPED, VmState.ENDED)
                && view.toRun()
                && arrivedMs.computeIfAbsent(view.name(), first -> view.sinceMs()) == view.sinceMs();
        // A VM that is missing has been removed in the meantime.
        Predicate<Map<String, VmView>> settled = views -> views != null
                && first.vms().stream()
                        .map(views::get)
                        .filter(Objects::nonNull)
                        .noneMatch(view -> awaitsRestart.test(view) || view.operation() != null);
        return SETTLING.repeatUntil(
                        settled, () -> member.hostDesk().look(target).exceptionally(silent -> null))
                .thenApply(views -> {
                    if (views == null || (!restarted.isEmpty() && !settled.test(views))) {
                        throw new ClusterException(
                                ErrorCode.TIMEOUT,
                                "VM " + vm + " has moved to " + targetName
                                        + ", but is not ready there yet: see 'stardust ps'");
                    }
                    restarted.stream()
                            .map(views::get)
                            .filter(Objects::nonNull)
                            .forEach(view -> MigrationService.requireNotFailed(view, targetName));
                    return views.containsKey(vm) ? views.get(vm).state() : VmState.GONE.label();
                });
    }

    private Migration afterEarlierSteps(Migration step) {
        return combine(
                step.vm(),
                step,
                Stream.concat(finished.stream(), Stream.of(step)).toList(),
                null);
    }

    private Migration result(String state) {
        if (own == null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot move VM " + vm + ": another request has moved or removed it. See 'stardust ps'");
        }
        return combine(
                vm,
                own,
                finished,
                new Moves.Outcome(
                        method, state, first.vms().subList(1, first.vms().size())));
    }

    /** Returns one step with the time, the rounds and the bytes of all steps. */
    private static Migration combine(String name, Migration step, List<Migration> all, Moves.Outcome outcome) {
        List<Round> rounds =
                all.stream().flatMap(each -> each.rounds().stream()).toList();
        return new Migration(
                name,
                step.to(),
                step.phase(),
                all.stream().mapToLong(Migration::totalMs).sum(),
                step.pausedUs(),
                rounds,
                all.stream().mapToLong(Migration::bytes).sum(),
                step.estimateMs(),
                step.slowedPercent(),
                step.going(),
                outcome);
    }
}
