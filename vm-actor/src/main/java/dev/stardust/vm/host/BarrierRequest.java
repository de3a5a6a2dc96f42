package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Advances one VM of a snapshot of several VMs. No VM is captured until all are paused, so none can have received a message
 * that its sender has not yet sent.
 *
 * @param barrier see {@link dev.stardust.vm.spec.SnapshotOptions#barrier}
 */
public record BarrierRequest(String barrier, String vm, Step step, ActorRef<VmReply> replyTo)
        implements HostActor.Command, ClusterMessage {
    /** The steps, in order. */
    public enum Step {
        /** Succeeds once the VM's memory has been copied. Responds with TIMEOUT meanwhile, and must then be repeated. */
        AWAIT_READY,
        PAUSE,
        /** Captures the VM and resumes it. */
        CAPTURE,
        /** Fails the snapshot and resumes the VM, at any step. */
        CANCEL
    }
}
