package dev.stardust.cluster.ring;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Op;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.UnaryOperator;

/**
 * Adds hosts to the chunk store's hash ring and removes them. Each change is a compare-and-set on the cluster state
 * that increments the ring's epoch.
 *
 * <p>Shard ownership changes immediately, and the chunks move later. Until then, a reader that misses a chunk on its
 * new owners tries every other member ({@link HashRing#readOrder}).
 */
public final class RingMembership {
    private final KvStore kvStore;

    public RingMembership(KvStore kvStore) {
        this.kvStore = kvStore;
    }

    /**
     * Adds the host with this weight. The first host creates the ring.
     *
     * @param replication used only by the first host
     * @return the ring including the host
     */
    public CompletionStage<RingSnapshot> join(String host, int weight, int replication) {
        return kvStore.change("adding host " + host + " to the chunk store", state -> {
            Optional<RingSnapshot> old = state.get(RingSnapshot.KEY).map(e -> RingSnapshot.fromJson(e.value()));
            RingSnapshot next = old.map(ring -> ring.with(host, weight))
                    .orElseGet(() -> RingSnapshot.first(host, weight, replication));
            List<Op> ops = old.filter(next::equals).isPresent()
                    ? List.of()
                    : List.of(new Op.Put(RingSnapshot.KEY, next.toJson()));
            return new Change<>(List.of(state.unchanged(RingSnapshot.KEY)), ops, next);
        });
    }

    /** Sets the number of replicas and the zones of the members. */
    public CompletionStage<RingSnapshot> store(int replicas, Map<String, String> zones) {
        return change("changing the placement of chunks", ring -> ring.storing(replicas, zones));
    }

    /** Removes a host, which must not be the last, and returns the new ring. */
    public CompletionStage<RingSnapshot> leave(String host) {
        return change("removing host " + host + " from the chunk store", ring -> ring.without(host));
    }

    private CompletionStage<RingSnapshot> change(String what, UnaryOperator<RingSnapshot> edit) {
        return kvStore.change(what, state -> {
            RingSnapshot next = edit.apply(RingSnapshot.fromJson(
                    state.get(RingSnapshot.KEY).orElseThrow().value()));
            return new Change<>(
                    List.of(state.unchanged(RingSnapshot.KEY)),
                    List.of(new Op.Put(RingSnapshot.KEY, next.toJson())),
                    next);
        });
    }
}
