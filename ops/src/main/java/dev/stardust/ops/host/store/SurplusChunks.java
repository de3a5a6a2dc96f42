package dev.stardust.ops.host.store;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.CopyPass;
import dev.stardust.chunk.store.ChunkMover;
import dev.stardust.chunk.store.FingerprintMap;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.ops.host.tier.HostTiers;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.LongPredicate;

/**
 * Removes the chunks that belong on other hosts, once those hosts have verified their copies. Calls block.
 *
 * @param chunkPlacement the lock that a replication pass also holds
 */
public record SurplusChunks(
        StateCache stateCache, ChunkNode chunkNode, HostTiers hostTiers, CheckRoots checkRoots, Object chunkPlacement) {
    private static final int BATCH = 1_024;

    /**
     * Whether all hosts are alive and have replicated their chunks for the current ring. A host cannot report that for the
     * next ring while it removes chunks, so no two hosts ever rely on each other's surplus.
     */
    public static boolean isSettled(HashRing ring, ClusterState state) {
        CopyEntry due = CopyEntry.due(ring.snapshot(), state);
        return due.away().isEmpty()
                && state.full().isEmpty()
                && RingReconciler.isCurrent(ring.snapshot(), state)
                && ring.members().stream().allMatch(host -> state.find(Kind.COPIES, host)
                        .filter(told -> told.percentOf(due) == 100)
                        .isPresent());
    }

    /**
     * Returns the freed bytes. Stops early if the cluster changes.
     *
     * @param spared tests the fingerprints of further chunks to keep
     */
    long remove(long bytesPerSecond, LongPredicate spared, BooleanSupplier cancelled) throws IOException {
        HashRing ring = chunkNode.currentRing();
        if (ring.members().size() <= ring.snapshot().replication() || !isSettled(ring, stateCache.now())) {
            return 0;
        }
        try (FingerprintMap fingerprints = new FingerprintMap()) {
            return remove(
                    ring,
                    new CopyPass(chunkNode, ring, ring.members(), bytesPerSecond),
                    new InUse(fingerprints),
                    spared,
                    cancelled);
        }
    }

    private long remove(HashRing ring, CopyPass pass, InUse inUse, LongPredicate spared, BooleanSupplier cancelled)
            throws IOException {
        long freed = 0;
        for (int segment : chunkNode.store().segmentNumbers()) {
            List<ChunkId> ids = chunkNode.store().chunksIn(segment).stream()
                    .filter(id -> !ring.owns(chunkNode.host(), ChunkNode.shardOf(id))
                            && !spared.test(ChunkMover.fingerprint(id)))
                    .toList();
            for (int from = 0; from < ids.size() && !cancelled.getAsBoolean(); from += BATCH) {
                List<ChunkId> surplus =
                        pass.verifiedSurplus(inUse.without(ids.subList(from, Math.min(ids.size(), from + BATCH))));
                synchronized (chunkPlacement) {
                    if (chunkNode.currentRing().epoch() != ring.epoch() || !isSettled(ring, stateCache.now())) {
                        return freed;
                    }
                    List<ChunkId> unused = inUse.without(surplus);
                    long before = chunkNode.storedBytes(unused);
                    hostTiers.evict(unused);
                    freed += before - chunkNode.storedBytes(unused);
                }
            }
        }
        return freed;
    }

    /** The chunks of {@link CheckRoots#inUseHere}. Each root is read once. */
    private final class InUse {
        private final Set<String> known = new HashSet<>();
        private final FingerprintMap fingerprints;

        InUse(FingerprintMap fingerprints) {
            this.fingerprints = fingerprints;
        }

        List<ChunkId> without(List<ChunkId> ids) throws IOException {
            if (!ids.isEmpty()) {
                checkRoots.inUseHere().forEachRoot((root, owners, chunks) -> {
                    if (known.add(root)) {
                        chunks.forEach(chunkNode.tier(), id -> fingerprints.put(ChunkMover.fingerprint(id), 1));
                    }
                });
            }
            return ids.stream()
                    .filter(id -> fingerprints.get(ChunkMover.fingerprint(id)) == 0)
                    .toList();
        }
    }
}
