package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RolloutEntry;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorRef;

/** A scheduler request to continue an update that is held after its canaries, or to roll it back. */
public record Promote(String deployment, boolean back, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    @Override
    public RequestPlan plan(ClusterState state) {
        return plan(state, newId());
    }

    @Override
    public RequestPlan plan(ClusterState state, String id) {
        RolloutEntry entry = RolloutEntry.held(state, deployment)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.CONFLICT,
                        "deployment " + deployment + " has no held update: 'stardust deployment ls' shows its status"))
                .released(id, back ? "the canaries were rejected with 'deployment rollback'" : null);
        Rollout rollout = Rollout.resumed(state, deployment, entry);
        List<VmChange> changes =
                rollout.steps().stream().map(DeploymentPlan.Step::change).toList();
        changes.stream()
                .map(VmChange::vm)
                .filter(vm -> state.goingTo(vm).isPresent())
                .findFirst()
                .ifPresent(vm -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "VM " + vm + " is being migrated: try again when the migration has finished");
                });
        return new RequestPlan(
                changes.stream().map(VmChange::vm).collect(Collectors.toSet()),
                List.of(),
                new Change<>(
                        List.of(state.unchanged(Kind.ROLLOUTS, deployment)),
                        List.of(Kind.ROLLOUTS.put(deployment, entry)),
                        null),
                (stateCache, hosts, progress) -> {
                    RolloutExecutor executor = new RolloutExecutor(stateCache, hosts, rollout, progress);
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
