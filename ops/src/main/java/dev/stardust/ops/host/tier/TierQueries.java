package dev.stardust.ops.host.tier;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.resource.Tiers;
import java.io.File;
import java.util.List;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** The actor, at {@code /user/tiers}, that reports the storage tiers of this host to other hosts. */
public final class TierQueries {
    public static final String NAME = "tiers";

    /**
     * A request to a host.
     *
     * @param vm the VM whose data to locate, with its volumes; null for the state of the tiers
     */
    public record Query(String vm, List<String> volumes, ActorRef<Response> replyTo) implements ClusterMessage {}

    /**
     * Has the tiers, the storage of a VM or an error.
     *
     * @param freeBytes with the tiers, the space that is left for chunks on the host's disks
     */
    public record Response(List<Tiers.Tier> tiers, Tiers.VmStorage storage, String error, Long freeBytes)
            implements ClusterMessage {}

    private TierQueries() {}

    private static Response status(List<Tiers.Tier> tiers) {
        long freeBytes = tiers.stream()
                .filter(tier -> tier.tier().equals("l2") || tier.tier().equals("l3"))
                .mapToLong(tier -> new File(tier.location()).getUsableSpace())
                .sum();
        return new Response(tiers, null, null, freeBytes);
    }

    public static Behavior<Query> create(HostTiers hostTiers, FileExecutor io) {
        return Behaviors.receiveMessage(query -> {
            var unused = io.submit(() -> query.vm() == null
                            ? status(hostTiers.status())
                            : new Response(null, hostTiers.locate(query.vm(), query.volumes()), null, null))
                    .exceptionally(failure -> new Response(null, null, Causes.text(failure), null))
                    .thenAccept(query.replyTo()::tell);
            return Behaviors.same();
        });
    }
}
