package dev.stardust.scheduler.restore;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.scheduler.request.CompressedVmList;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.util.List;
import java.util.Set;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to give a deployment the state of a snapshot.
 *
 * @param packed a {@link RestorePlan.Wanted} as compressed JSON
 */
public record RestoreDeployment(byte[] packed, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    public static RestoreDeployment of(RestorePlan.Wanted wanted, ActorRef<SchedulerResponse> replyTo) {
        return new RestoreDeployment(CompressedVmList.of(List.of(wanted)), replyTo);
    }

    @Override
    public RequestPlan plan(ClusterState state) {
        return plan(state, newId());
    }

    /** The stored plan locks the VMs. A later restore replaces it, so that one which waits for a lost host is no dead end. */
    @Override
    public RequestPlan plan(ClusterState state, String id) {
        RestorePlan.Wanted wanted =
                CompressedVmList.open(packed, RestorePlan.Wanted[].class).get(0);
        RestorePlan plan = RestorePlan.of(state, wanted);
        return new RequestPlan(
                state.find(Kind.RESTORES, wanted.deployment()).isPresent() ? Set.of() : plan.existingVms(),
                plan.changes(),
                plan.change(id),
                RestoreExecutor.work(wanted.deployment(), id));
    }

    @Override
    public boolean isLong() {
        return true;
    }

    @Override
    public boolean reserves() {
        return true;
    }
}
