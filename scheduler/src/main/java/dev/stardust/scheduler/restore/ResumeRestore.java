package dev.stardust.scheduler.restore;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.util.List;
import java.util.Set;
import org.apache.pekko.actor.typed.ActorRef;

/** The leader's request to itself to finish a restore that an earlier leader has begun. */
public record ResumeRestore(String deployment, String id, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest {
    @Override
    public String newId() {
        return id;
    }

    @Override
    public RequestPlan plan(ClusterState state) {
        if (state.find(Kind.RESTORES, deployment)
                .filter(stored -> stored.id().equals(id) && !stored.hasFailed())
                .isEmpty()) {
            throw new ClusterException(ErrorCode.NOT_FOUND, "the restore has already finished");
        }
        return new RequestPlan(
                Set.of(), List.of(), new Change<>(List.of(), List.of(), null), RestoreExecutor.work(deployment, id));
    }

    @Override
    public boolean isLong() {
        return true;
    }
}
