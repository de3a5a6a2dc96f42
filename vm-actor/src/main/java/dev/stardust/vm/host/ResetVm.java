package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.state.ResolvedSpec;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Gives a stopped VM another spec, and discards what it wrote to its own disks. It stays stopped, and its next start resumes the
 * spec's saved memory.
 */
public record ResetVm(String vm, ResolvedSpec spec, StopCause cause, ActorRef<VmReply> replyTo)
        implements HostActor.Command, ClusterMessage {}
