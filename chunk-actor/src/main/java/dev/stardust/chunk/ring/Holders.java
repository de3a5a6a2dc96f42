package dev.stardust.chunk.ring;

import dev.stardust.cluster.ring.HashRing;
import java.util.BitSet;
import java.util.List;
import java.util.Set;

/**
 * The replica placement for a given set of live hosts: each shard's replicas belong on the first live hosts in its ring
 * order, spread over the zones.
 */
public record Holders(HashRing ring, Set<String> living) {
    public Holders {
        living = Set.copyOf(living);
    }

    /** Returns the hosts that should hold a shard. */
    public List<String> of(int shard) {
        return ring
                .zones()
                .spread(ring.readOrder(shard).stream().filter(living::contains).toList())
                .stream()
                .limit(ring.snapshot().replication())
                .toList();
    }

    /** Returns the shards that have no replica on any of these hosts. */
    public BitSet withoutAnyOf(Set<String> hosts) {
        BitSet shards = new BitSet(HashRing.SHARDS);
        for (int shard = 0; shard < HashRing.SHARDS; shard++) {
            shards.set(shard, of(shard).stream().noneMatch(hosts::contains));
        }
        return shards;
    }
}
