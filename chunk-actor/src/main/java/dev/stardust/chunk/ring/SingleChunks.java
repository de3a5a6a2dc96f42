package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.ring.HashRing;
import java.io.IOException;
import java.util.BitSet;
import java.util.Collection;
import java.util.Set;

/**
 * Counts this host's unreplicated chunks: those that no other live host has received. It queries no host. The last
 * replica placement is known, so one scan of the local store gives the count, and a {@link CopyPass} then counts down.
 * Not thread safe.
 */
public final class SingleChunks {
    private final BitSet shards;
    private long counted;
    private long given;

    private SingleChunks(BitSet shards) {
        this.shards = shards;
    }

    /**
     * Counts the unreplicated chunks. Skips the scan if all shards or none are unreplicated.
     *
     * @param copied the placement of the last complete pass; null if unknown
     * @param others the live hosts other than this one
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

    /** Returns the number of chunks that are still unreplicated. */
    public long left() {
        return Math.max(0, counted - given);
    }

    /** Resets the countdown for a new pass, which visits the same chunks again. */
    public void beginPass() {
        given = 0;
    }

    /** Records that another host now has these chunks. Report each chunk only once per pass. */
    public void given(Collection<ChunkId> ids) {
        given += among(ids);
    }

    private long among(Collection<ChunkId> ids) {
        return ids.stream().filter(id -> shards.get(ChunkNode.shardOf(id))).count();
    }
}
