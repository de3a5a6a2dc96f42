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
import dev.stardust.vm.state.ResizeEntry;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import java.util.Set;
import org.apache.pekko.actor.typed.ActorRef;

/** A scheduler request to finish a {@link Resize} during which the leader or the VM's host went down. */
public record ResumeResize(ResizeEntry resize, EventLog events, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest {
    @Override
    public String newId() {
        return resize.id();
    }

    @Override
    public boolean isLong() {
        return true;
    }

    @Override
    public RequestPlan plan(ClusterState state) {
        if (!ResizeExecutor.isOpen(state, resize)) {
            throw new ClusterException(ErrorCode.NOT_FOUND, "the change has already finished");
        }
        ResolvedSpec vm = resize.wanted().spec();
        return new RequestPlan(
                Set.of(),
                List.of(),
                new Change<>(List.of(), List.of(), null),
                (stateCache, hosts, progress) -> new ResizeExecutor(stateCache, hosts, resize, progress)
                        .repeat()
                        .whenComplete((done, failure) -> events.addForVm(
                                vm.name(),
                                vm.id(),
                                "the resumed change of its size or devices "
                                        + (failure == null ? "finished" : "failed: " + Causes.text(failure)))));
    }
}
