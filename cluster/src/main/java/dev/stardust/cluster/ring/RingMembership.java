package dev.stardust.cluster.ring;

import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.Registry;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/**
 * Changes of the ring in the registry, each a compare-and-set with epoch + 1.
 *
 * <p>A change moves the ownership of shards, and their chunks follow later: until then, readers who miss a chunk at
 * its new owners ask every other member ({@link HashRing#readOrder}).
 */
public final class RingMembership {
    private final Registry registry;

    public RingMembership(Registry registry) {
        this.registry = registry;
    }

    /**
     * Makes the host a member with this weight; the first one makes the ring.
     *
     * @param replication used only by the first member
     * @return the ring with the host in it
     */
    public CompletionStage<RingSnapshot> join(String host, int weight, int replication) {
        return registry.change("taking host " + host + " into the ring", state -> {
            Optional<RingSnapshot> old = state.get(RingSnapshot.KEY).map(e -> RingSnapshot.fromJson(e.value()));
            RingSnapshot next = old.map(ring -> ring.with(host, weight))
                    .orElseGet(() -> RingSnapshot.first(host, weight, replication));
            List<Op> ops = old.filter(next::equals).isPresent()
                    ? List.of()
                    : List.of(new Op.Put(RingSnapshot.KEY, next.toJson()));
            return new Change<>(List.of(state.unchanged(RingSnapshot.KEY)), ops, next);
        });
    }

    /** Takes a host out, which is not the last; gives the ring without it. */
    public CompletionStage<RingSnapshot> leave(String host) {
        return registry.change("taking host " + host + " out of the ring", state -> {
            RingSnapshot next = RingSnapshot.fromJson(
                            state.get(RingSnapshot.KEY).orElseThrow().value())
                    .without(host);
            return new Change<>(
                    List.of(state.unchanged(RingSnapshot.KEY)),
                    List.of(new Op.Put(RingSnapshot.KEY, next.toJson())),
                    next);
        });
    }
}
