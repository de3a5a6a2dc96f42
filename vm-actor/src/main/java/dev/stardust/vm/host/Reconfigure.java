package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import java.util.Map;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Asks a host to give a VM this spec without a restart. A stopped VM only records it. Repeating the request is safe,
 * and continues an interrupted change.
 *
 * @param timeoutS how long the guest may take for each step
 * @param dryRun whether to only report {@link Result#needsRestart}
 */
public record Reconfigure(String vm, ResolvedSpec spec, int timeoutS, boolean dryRun, ActorRef<Result> replyTo)
        implements HostActor.Command, ClusterMessage {
    /**
     * The outcome of a change.
     *
     * @param reply a failure is CONFLICT if the VM is busy or a restart is needed; nothing has changed then
     * @param actual the requested spec with the vCPUs, memory, shape, disks, networks and mounts that the VM has now;
     *     null if unknown or if nothing was tried
     * @param needsRestart for each field of the deployment file that cannot change live, the reason
     * @param steps the completed steps and remarks, for the user
     */
    public record Result(VmReply reply, ResolvedSpec actual, Map<String, String> needsRestart, List<String> steps)
            implements ClusterMessage {}
}
