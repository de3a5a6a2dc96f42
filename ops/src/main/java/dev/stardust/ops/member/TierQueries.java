package dev.stardust.ops.member;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.ops.resource.Tiers;
import java.util.List;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * The actor, at {@code /user/tiers}, that reports the storage tiers of this host to other hosts.
 *
 * <p>Internal: not part of the supported API.
 */
public final class TierQueries {
    public static final String NAME = "tiers";

    /**
     * A request to a host.
     *
     * @param vm the VM whose data to locate, with its volumes; null for the state of the tiers
     */
    public record Query(String vm, List<String> volumes, ActorRef<Response> replyTo) implements ClusterMessage {}

    /** Only one of the fields is set. */
    public record Response(List<Tiers.Tier> tiers, Tiers.VmStorage storage, String error) implements ClusterMessage {}

    private TierQueries() {}

    static Behavior<Query> create(Member member) {
        return Behaviors.receiveMessage(query -> {
            var unused = member.withFiles(() -> query.vm() == null
                            ? new Response(member.tiers().status(), null, null)
                            : new Response(null, member.tiers().locate(query.vm(), query.volumes()), null))
                    .exceptionally(failure -> new Response(null, null, Causes.text(failure)))
                    .thenAccept(query.replyTo()::tell);
            return Behaviors.same();
        });
    }
}
