package dev.stardust.ops.member;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.CopyPass;
import dev.stardust.chunk.store.ChunkMover;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.vm.catalog.CopyEntry;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.LongPredicate;
import org.agrona.collections.LongHashSet;

/**
 * Removes the chunks that belong on other hosts, once those hosts have verified their copies. Calls block. Internal: not
 * part of the supported API.
 */
public record SurplusChunks(Member member, long bytesPerSecond) {
    private static final int BATCH = 1_024;

    /**
     * Whether all hosts are alive and have replicated their chunks for the current ring. A host cannot report that for the
     * next ring while it removes chunks, so no two hosts ever rely on each other's surplus.
     */
    public static boolean isSettled(HashRing ring, Picture picture) {
        CopyEntry due = CopyEntry.due(ring.snapshot(), picture);
        return due.away().isEmpty()
                && picture.full().isEmpty()
                && picture.allHaveLevel(HostEntry.RESILIENCE_LEVEL)
                && RingReconciler.isCurrent(ring.snapshot(), picture)
                && ring.members().stream().allMatch(host -> picture.find(Kind.COPIES, host)
                        .filter(told -> told.percentOf(due) == 100)
                        .isPresent());
    }

    /**
     * Returns the freed bytes. Stops early if the cluster changes.
     *
     * @param spared tests the fingerprints of further chunks to keep
     */
    long remove(LongPredicate spared, BooleanSupplier cancelled) throws IOException {
        ChunkNode chunks = member.chunks();
        HashRing ring = chunks.currentRing();
        if (ring.members().size() <= ring.snapshot().replication()
                || !isSettled(ring, member.catalog().now())) {
            return 0;
        }
        CopyPass pass = new CopyPass(chunks, ring, ring.members(), bytesPerSecond);
        InUse inUse = new InUse(member);
        long freed = 0;
        for (int segment : member.store().segmentNumbers()) {
            List<ChunkId> ids = member.store().chunksIn(segment).stream()
                    .filter(id -> !ring.owns(chunks.host(), ChunkNode.shardOf(id))
                            && !spared.test(ChunkMover.fingerprint(id)))
                    .toList();
            for (int from = 0; from < ids.size() && !cancelled.getAsBoolean(); from += BATCH) {
                List<ChunkId> surplus =
                        pass.verifiedSurplus(inUse.without(ids.subList(from, Math.min(ids.size(), from + BATCH))));
                synchronized (member.chunkPlacement()) {
                    if (chunks.currentRing().epoch() != ring.epoch()
                            || !isSettled(ring, member.catalog().now())) {
                        return freed;
                    }
                    List<ChunkId> unused = inUse.without(surplus);
                    long before = chunks.storedBytes(unused);
                    member.tiers().evict(unused);
                    freed += before - chunks.storedBytes(unused);
                }
            }
        }
        return freed;
    }

    /** The chunks of {@link CheckRoots#inUseHere}. Each root is read once. */
    private static final class InUse {
        private final Member member;
        private final Set<String> known = new HashSet<>();
        private final LongHashSet fingerprints = new LongHashSet();

        InUse(Member member) {
            this.member = member;
        }

        List<ChunkId> without(List<ChunkId> ids) throws IOException {
            if (!ids.isEmpty()) {
                new CheckRoots(member).inUseHere().forEachRoot((root, owners, chunks) -> {
                    if (known.add(root)) {
                        chunks.forEach(member.chunks().tier(), id -> fingerprints.add(ChunkMover.fingerprint(id)));
                    }
                });
            }
            return ids.stream()
                    .filter(id -> !fingerprints.contains(ChunkMover.fingerprint(id)))
                    .toList();
        }
    }
}
