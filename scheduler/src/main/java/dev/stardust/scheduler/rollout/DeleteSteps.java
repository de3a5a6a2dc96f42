package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentStatus;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorRef;

/** A scheduler request to delete the steps that a large deploy has left behind. It never leaves the leader. */
public record DeleteSteps(ActorRef<SchedulerResponse> replyTo) implements SchedulerRequest {
    @Override
    public RequestPlan plan(ClusterState state) {
        List<Op> ops = LargeRollout.withLeftovers(state)
                .map(deployment -> DeploymentStatus.deleteSteps(state, deployment))
                .orElse(List.of());
        return new RequestPlan(
                Set.of(),
                List.of(),
                new Change<>(List.of(), ops, null),
                (stateCache, hosts, progress) -> CompletableFuture.completedStage(null));
    }
}
