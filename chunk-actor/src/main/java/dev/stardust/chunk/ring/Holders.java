package dev.stardust.chunk.ring;

import dev.stardust.cluster.ring.HashRing;
import java.util.BitSet;
import java.util.List;
import java.util.Set;

/** Who is to have the chunks of each shard while those hosts live: the first of its order that do. */
public record Holders(HashRing ring, Set<String> living) {
    public Holders {
        living = Set.copyOf(living);
    }

    /** Those of a shard. */
    public List<String> of(int shard) {
        return ring.readOrder(shard).stream()
                .filter(living::contains)
                .limit(ring.snapshot().replication())
                .toList();
    }

    /** The shards that none of these hosts is to have. */
    public BitSet withoutAnyOf(Set<String> hosts) {
        BitSet shards = new BitSet(HashRing.SHARDS);
        for (int shard = 0; shard < HashRing.SHARDS; shard++) {
            shards.set(shard, of(shard).stream().noneMatch(hosts::contains));
        }
        return shards;
    }
}
