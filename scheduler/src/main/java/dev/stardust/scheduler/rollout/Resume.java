package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RolloutEntry;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorRef;

/** A scheduler request to continue a deploy that an earlier leader left unfinished. */
public record Resume(String deployment, String id, EventLog events, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest {
    @Override
    public String newId() {
        return id;
    }

    @Override
    public RequestPlan plan(ClusterState state) {
        RolloutEntry entry = state.find(Kind.ROLLOUTS, deployment)
                .filter(stored -> stored.active() && stored.id().equals(id))
                .orElseThrow(() -> new ClusterException(ErrorCode.NOT_FOUND, "the deploy has already finished"));
        Rollout rollout = Rollout.resumed(state, deployment, entry);
        if (rollout.isObsolete(state)) {
            return new RequestPlan(
                    Set.of(),
                    List.of(),
                    rollout.finish(state),
                    (stateCache, hosts, progress) -> CompletableFuture.failedStage(new ClusterException(
                            ErrorCode.CONFLICT,
                            "cannot resume the deploy: " + deployment + " was deployed again or removed")));
        }
        if (entry.unwritten() != null) {
            // The next request resumes the rollout, once all its VMs exist.
            return new RequestPlan(
                    Set.of(),
                    List.of(),
                    new Change<>(List.of(), List.of(), null),
                    (stateCache, hosts, progress) -> new RolloutWriter(stateCache, rollout)
                            .writeEntries()
                            .handle((written, failure) -> {
                                throw new RolloutWriter.HandedOver(failure);
                            }));
        }
        return new RequestPlan(
                Set.of(), List.of(), new Change<>(List.of(), List.of(), null), (stateCache, hosts, progress) -> {
                    events.add("deployment", deployment, "the leader is resuming the interrupted " + entry.note());
                    return new RolloutExecutor(stateCache, hosts, rollout, progress)
                            .run()
                            .whenComplete((done, failure) -> {
                                if (!RolloutExecutor.isHandedOver(failure)) {
                                    events.add(
                                            "deployment",
                                            deployment,
                                            "the resumed " + entry.note()
                                                    + (failure == null
                                                            ? " finished"
                                                            : " failed: " + Causes.text(failure)));
                                }
                            });
                });
    }

    @Override
    public boolean isLong() {
        return true;
    }
}
