package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.worker.save.MemoryStatus;
import java.util.List;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A request about a VM's persistent memory to the VM's host.
 *
 * @param arguments the arguments of {@code stardust-memory} for {@link Verb#GUEST_COMMAND}; otherwise empty
 */
public record MemoryRequest(String vm, Verb verb, List<String> arguments, ActorRef<Response> replyTo)
        implements HostActor.Command, ClusterMessage {
    /** What the host does before it reports the status. */
    public enum Verb {
        /** Nothing. The VM may be stopped. */
        SHOW,
        /** Saves the changed pages of a running VM. */
        SAVE,
        /** Copies the current regions to the chunk store. The VM may be stopped. */
        STORE,
        /** Runs {@code stardust-memory} in the guest. */
        GUEST_COMMAND
    }

    /**
     * The host's response.
     *
     * @param status null after a failure
     * @param stored the result of {@link Verb#STORE}; otherwise null
     */
    public record Response(VmReply reply, MemoryStatus status, StoredSave stored) implements ClusterMessage {}
}
