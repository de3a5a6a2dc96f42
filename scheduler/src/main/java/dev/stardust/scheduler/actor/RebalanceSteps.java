package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.migration.core.Attempt;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Runs the moves of automatic rebalancing, on the leader. A VM with shared or read-only volumes takes several steps, which
 * follow each other here as in {@code stardust migrate}. Used by one thread at a time.
 */
final class RebalanceSteps {
    /** A step that changes nothing this many times ends its move. The cluster is consistent after each step. */
    private static final RetryPolicy SAME_STEP = RetryPolicy.IMMEDIATE.attempts(3);

    private final BiFunction<Attempt, String, CompletionStage<?>> migrate;
    private final Function<OfflineMove, CompletionStage<?>> copy;
    private final List<Group> groups = new ArrayList<>();

    /** VMs that share volumes, on their way to one target. */
    private static final class Group {
        private final RebalancePlan.Step move;
        private final List<String> vms;
        private String lastStep = "";
        private int failures;
        private CompletableFuture<?> request = CompletableFuture.completedFuture(null);

        Group(RebalancePlan.Step move, List<String> vms) {
            this.move = move;
            this.vms = vms;
        }
    }

    RebalanceSteps(
            BiFunction<Attempt, String, CompletionStage<?>> migrate, Function<OfflineMove, CompletionStage<?>> copy) {
        this.migrate = migrate;
        this.copy = copy;
    }

    /** Whether a VM cannot move with one live migration alone. */
    static boolean takesSteps(Picture picture, String vm) {
        return picture.vms().get(vm).spec().extras().volumes().stream()
                .anyMatch(volume ->
                        volume.readOnly() || picture.usersOf(volume.name()).size() > 1);
    }

    synchronized void begin(Picture picture, RebalancePlan.Step move) {
        Group group = new Group(move, MovePlan.sharingVolumes(picture, move.vm()));
        if (advance(picture, group) && takesSteps(picture, move.vm())) {
            groups.add(group);
        }
    }

    /** Starts the next steps, and returns the hosts of the moves that have more. */
    synchronized Set<String> advance(Picture picture) {
        groups.removeIf(group -> !advance(picture, group));
        return groups.stream()
                .flatMap(group -> Stream.of(group.move.from(), group.move.to()))
                .collect(Collectors.toSet());
    }

    /** Returns false once the move has ended. */
    private boolean advance(Picture picture, Group group) {
        List<String> left = group.vms.stream()
                .filter(vm -> picture.vms().containsKey(vm) && picture.isOn(vm, group.move.from()))
                .toList();
        if (left.isEmpty()) {
            return false;
        }
        if (!group.request.isDone()
                || left.stream()
                        .anyMatch(vm -> picture.goingTo(vm).isPresent()
                                || MovePlan.copyInProgress(picture, vm).isPresent())) {
            return true;
        }
        try {
            return step(picture, group, MovePlan.of(picture, left.get(0), Map.of(), MovePlan.Restart.NEVER));
        } catch (ClusterException e) {
            return false; // A VM has changed, and can no longer migrate.
        }
    }

    private boolean step(Picture picture, Group group, MovePlan plan) {
        String why = "to rebalance the cluster: " + group.move.why();
        Optional<OfflineMove> offline = plan.offlineStep(picture, group.move.to(), why);
        String step = offline.isPresent() + plan.next();
        group.failures = step.equals(group.lastStep) ? group.failures + 1 : 0;
        group.lastStep = step;
        if (!SAME_STEP.allows(group.failures) || plan.live().isEmpty()) {
            return false;
        }
        Attempt attempt = new Attempt(
                UUID.randomUUID().toString(),
                plan.next(),
                group.move.from(),
                group.move.to(),
                picture.placed(plan.next()).epoch());
        group.request =
                offline.map(copy).orElseGet(() -> migrate.apply(attempt, why)).toCompletableFuture();
        return true;
    }
}
