package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A request to a host to snapshot, create, replace or enlarge one of its volumes. No VM can start with the volume until
 * the operation has finished.
 *
 * @param sizeMib the volume's minimum size
 * @param content the manifest of the new content, in hex; null for none
 */
public record VolumeRequest(Verb verb, String volume, int sizeMib, String content, ActorRef<Done> replyTo)
        implements HostActor.Command, ClusterMessage {
    /** The volume operations. */
    public enum Verb {
        /** Stores the volume's content as chunks. VMs may read the volume in the meantime. */
        KEEP,
        /** Creates a new volume with the given content. */
        MAKE,
        /** Replaces the volume's content. */
        REPLACE,
        /** Enlarges the volume to the given size. */
        GROW,
        /** Deletes the copies on other hosts. */
        MAKE_LOCAL,
        /** Like {@link #GROW}, but copies no data, and a VM may write to the volume. */
        EXTEND
    }

    /**
     * The result of a volume operation.
     *
     * @param reply after a successful {@link Verb#EXTEND}, its message is empty or says why the file system has not grown
     * @param content the manifest of the volume's content, or null
     * @param inTheWay the VM whose use of the volume caused a refusal; otherwise null
     */
    public record Done(VmReply reply, String content, String inTheWay) implements ClusterMessage {}
}
