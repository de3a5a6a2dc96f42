package dev.stardust.scheduler.request;

import dev.stardust.vm.state.ClusterState;
import java.util.UUID;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A request to the scheduler, such as a deploy, a migration or a removal. The leader plans these requests one at a
 * time.
 */
public interface SchedulerRequest extends SchedulerCommand {
    ActorRef<SchedulerResponse> replyTo();

    /**
     * Plans the request for a cluster state. Must have no side effects, because it is called again if the state changes
     * before the commit.
     *
     * @throws dev.stardust.cluster.protocol.ClusterException with the reason if the request is refused
     */
    RequestPlan plan(ClusterState state);

    /** Like {@link #plan(ClusterState)}, for a request that stores its id in the cluster state. */
    default RequestPlan plan(ClusterState state, String id) {
        return plan(state);
    }

    /** Returns the id under which clients follow the request. */
    default String newId() {
        return UUID.randomUUID().toString();
    }

    /**
     * Whether the response is sent as soon as the request is planned, so that the client polls for progress. Otherwise
     * it is sent when the work is done.
     */
    default boolean isLong() {
        return false;
    }

    /** Whether the request takes names or capacity, and can wait. */
    default boolean reserves() {
        return false;
    }
}
