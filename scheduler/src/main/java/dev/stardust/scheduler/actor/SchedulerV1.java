package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.VmEntry;
import java.util.List;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * The scheduler messages of nodes with {@link dev.stardust.cluster.protocol.WireVersion} 1: a single deploy request,
 * which is answered when the deploy has finished.
 */
public final class SchedulerV1 {
    private SchedulerV1() {}

    /** Requests that these VMs start, all or none. None of them may exist yet. */
    public record Deploy(String deployment, List<VmEntry> vms, ActorRef<Deployed> replyTo)
            implements Scheduler.Command, ClusterMessage {
        public Deploy {
            vms = List.copyOf(vms);
        }
    }

    /**
     * The result of a deploy.
     *
     * @param code the error code; null if every VM is running
     * @param message the outcome, for the user
     * @param elsewhere true if the receiving node is not the leader, so the request must be sent to the leader
     */
    public record Deployed(ErrorCode code, String message, boolean elsewhere) implements ClusterMessage {}
}
