package dev.stardust.scheduler.actor;

import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.DeploymentStatus;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorRef;

/** A scheduler request to delete the steps that a large deploy has left behind. It never leaves the leader. */
record DeleteSteps(ActorRef<SchedulerResponse> replyTo) implements SchedulerRequest {
    @Override
    public WishPlan plan(Picture picture) {
        List<Op> ops = LargeRollout.withLeftovers(picture)
                .map(deployment -> DeploymentStatus.deleteSteps(picture, deployment))
                .orElse(List.of());
        return new WishPlan(
                Set.of(),
                List.of(),
                new Change<>(List.of(), ops, null),
                (catalog, hosts, progress) -> CompletableFuture.completedStage(null));
    }
}
