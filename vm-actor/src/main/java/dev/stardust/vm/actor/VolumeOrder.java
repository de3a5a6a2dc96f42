package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ClusterMessage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * What a host is to do with what is in one of its volumes. No VM starts with it meanwhile.
 *
 * @param sizeMib how large it is to be at least
 * @param content the manifest of what it is to have, hex; null for nothing
 */
public record VolumeOrder(Verb verb, String volume, int sizeMib, String content, ActorRef<Done> replyTo)
        implements HostActor.Command, ClusterMessage {
    /** What is done. */
    public enum Verb {
        /** Makes chunks of what is in it; VMs may read it meanwhile. */
        KEEP,
        /** Makes one that is not there, with that content. */
        MAKE,
        /** Gives it that content in place of its own. */
        REPLACE,
        /** Gives it that size. */
        GROW
    }

    /**
     * What became of it.
     *
     * @param content the manifest of what was kept, or null
     * @param inTheWay a VM that has the volume, if it is refused for that; else null
     */
    public record Done(VmReply reply, String content, String inTheWay) implements ClusterMessage {}
}
