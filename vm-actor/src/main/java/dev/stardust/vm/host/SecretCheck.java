package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;
import java.util.Map;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Asks a host whether it can read the secrets of a VM, which need not exist yet.
 *
 * @param files the path of each secret, by name
 */
public record SecretCheck(String vm, Map<String, String> files, ActorRef<VmReply> replyTo)
        implements HostActor.Command, ClusterMessage {}
