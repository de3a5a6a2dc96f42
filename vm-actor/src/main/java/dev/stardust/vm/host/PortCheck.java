package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;
import java.util.List;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Asks a host which of these ports its programs use. Needs feature level 25.
 *
 * @param udp whether to check UDP besides TCP
 */
public record PortCheck(List<Integer> ports, boolean udp, ActorRef<Busy> replyTo)
        implements HostActor.Command, ClusterMessage {
    public record Busy(List<Integer> ports) implements ClusterMessage {}
}
