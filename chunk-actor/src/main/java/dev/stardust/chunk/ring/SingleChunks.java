package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.ring.HashRing;
import java.io.IOException;
import java.util.BitSet;
import java.util.Collection;
import java.util.Set;

/**
 * How many chunks of this host no other living host was given. No host is asked: where a shard's copies went is known, so one walk
 * over the store tells it, and a {@link CopyPass} counts down from there. Not thread safe.
 */
public final class SingleChunks {
    private final BitSet shards;
    private long counted;
    private long given;

    private SingleChunks(BitSet shards) {
        this.shards = shards;
    }

    /**
     * Counts them; where all shards are single, or none, without a walk.
     *
     * @param copied who had the chunks when all were last given out; null if that is not known
     * @param others the living hosts but this one
     */
    public static SingleChunks count(ChunkStore store, Holders copied, Set<String> others) throws IOException {
        if (copied == null) {
            BitSet all = new BitSet();
            all.set(0, HashRing.SHARDS);
            return count(store, all);
        }
        return count(store, copied.withoutAnyOf(others));
    }

    private static SingleChunks count(ChunkStore store, BitSet shards) throws IOException {
        SingleChunks single = new SingleChunks(shards);
        if (shards.cardinality() == HashRing.SHARDS) {
            single.counted = store.stats().chunks();
        } else if (!shards.isEmpty()) {
            for (int segment : store.segmentNumbers()) {
                single.counted += single.among(store.chunksIn(segment));
            }
        }
        return single;
    }

    /** How many are single by now. */
    public long left() {
        return Math.max(0, counted - given);
    }

    /** A pass begins, which meets those of an earlier one again. */
    public void anew() {
        given = 0;
    }

    /** Another host has these now; each is told once in a pass. */
    public void given(Collection<ChunkId> ids) {
        given += among(ids);
    }

    private long among(Collection<ChunkId> ids) {
        return ids.stream().filter(id -> shards.get(ChunkNode.shardOf(id))).count();
    }
}
