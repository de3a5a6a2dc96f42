package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.RolloutEntry;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorRef;

/** A scheduler request to continue an update that is held after its canaries, or to roll it back. */
public record Promote(String deployment, boolean back, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    @Override
    public WishPlan plan(Picture picture) {
        return plan(picture, newId());
    }

    @Override
    public WishPlan plan(Picture picture, String id) {
        RolloutEntry entry = RolloutEntry.held(picture, deployment)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.CONFLICT,
                        "deployment " + deployment + " has no held update: 'stardust deployment ls' shows its status"))
                .released(id, back ? "the canaries were rejected with 'deployment rollback'" : null);
        Rollout rollout = Rollout.resumed(picture, deployment, entry);
        List<VmChange> changes =
                rollout.steps().stream().map(DeploymentPlan.Step::change).toList();
        changes.stream()
                .map(VmChange::vm)
                .filter(vm -> picture.goingTo(vm).isPresent())
                .findFirst()
                .ifPresent(vm -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "VM " + vm + " is being migrated: try again when the migration has finished");
                });
        return new WishPlan(
                changes.stream().map(VmChange::vm).collect(Collectors.toSet()),
                List.of(),
                new Change<>(
                        List.of(picture.unchanged(Kind.ROLLOUTS, deployment)),
                        List.of(Kind.ROLLOUTS.put(deployment, entry)),
                        null),
                (catalog, hosts, progress) -> {
                    RolloutExecutor executor = new RolloutExecutor(catalog, hosts, rollout, progress);
                    return executor.run()
                            .exceptionallyCompose(failure -> executor.rolledBackAsAsked()
                                    ? CompletableFuture.completedStage(null)
                                    : CompletableFuture.failedStage(failure));
                });
    }

    @Override
    public boolean isLong() {
        return true;
    }
}
