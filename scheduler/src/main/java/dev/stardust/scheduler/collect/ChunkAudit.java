package dev.stardust.scheduler.collect;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.Holders;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkMover;
import dev.stardust.chunk.store.Pace;
import dev.stardust.chunk.store.Root;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Roots;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.BitSet;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.agrona.collections.LongHashSet;

/**
 * Finds the referenced chunks that this host should have and lacks, and fetches them from other hosts or a bucket. Used by
 * one thread, for one run.
 */
public final class ChunkAudit {
    private static final int BATCH = 1_024;

    private final ChunkNode node;
    private final Set<Long> damaged;
    private final Pace pace;

    /** The shards of which this host is the first live holder. It counts their lost chunks. */
    private final BitSet first = new BitSet();

    private final BitSet wanted = new BitSet();
    private final Set<ChunkId> missing = new LinkedHashSet<>();
    private final Set<ChunkId> lost = new HashSet<>();
    private final Set<ChunkId> counted = new HashSet<>();
    private final Set<String> brokenRoots = new HashSet<>();
    private final LongHashSet pieces = new LongHashSet();
    private final ChunkMover.Readers readers;
    private long restored;
    private Share share;
    private boolean broken;

    /** @param damaged the fingerprints of the chunks that a scrub has quarantined; they are fetched whichever shard they are in */
    public ChunkAudit(ChunkNode node, ClusterState state, Set<Long> damaged, Pace pace, ChunkMover.Readers readers) {
        this.readers = readers;
        this.node = node;
        this.damaged = damaged;
        this.pace = pace;
        HashRing ring = node.currentRing();
        Holders holders = new Holders(ring, state.living());
        // A host that is down is expected back, whereas a full one has a substitute.
        Set<String> roomy = new HashSet<>(ring.members());
        roomy.removeAll(state.full());
        Holders writable = new Holders(ring, roomy);
        for (int shard = 0; shard < HashRing.SHARDS; shard++) {
            first.set(shard, holders.of(shard).indexOf(node.host()) == 0);
            wanted.set(shard, first.get(shard) || writable.of(shard).contains(node.host()));
        }
    }

    /** Which chunks of a root this host must have, apart from those that were damaged. */
    public enum Share {
        /** The root is another host's local data, of which no copies are promised. */
        NONE,
        /** The chunks of this host's shards. */
        SHARDS,
        /** The root is a local disk of this host. */
        ALL
    }

    /**
     * Runs the audit.
     *
     * @param skipped the ids of manifests whose chunks are still being downloaded
     */
    public void run(Roots roots, Function<String, Share> shareOf, Set<String> skipped) throws IOException {
        roots.forEachRoot((root, owners, chunks) -> {
            share = shareOf.apply(root);
            if ((share != Share.NONE || !damaged.isEmpty())
                    && !skipped.contains(root.substring(1))
                    && !isWhole(chunks)) {
                brokenRoots.add(root);
            }
        });
        node.store().sync();
    }

    private boolean isWhole(Root root) throws IOException {
        broken = false;
        try {
            root.forEach(this::piece, this::need);
        } catch (ChunkMissingException e) {
            broken = true;
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
        restore();
        return !broken;
    }

    private byte[] piece(ChunkId id) throws IOException {
        pieces.add(ChunkMover.fingerprint(id));
        if (node.readLocal(id).isEmpty()) {
            boolean evicted = !evicted(Set.of(id)).isEmpty();
            if (!node.recover(List.of(id)).isEmpty()) {
                lose(id);
            } else if (isWanted(id) && !evicted) {
                restored++;
            }
        }
        return node.store().fetch(id);
    }

    private void lose(ChunkId id) {
        lost.add(id);
        if (share == Share.ALL || (share == Share.SHARDS && first.get(ChunkNode.shardOf(id)))) {
            counted.add(id);
        }
    }

    private boolean isWanted(ChunkId id) {
        return share == Share.ALL
                || (share == Share.SHARDS && wanted.get(ChunkNode.shardOf(id)))
                || damaged.contains(ChunkMover.fingerprint(id));
    }

    private void need(ChunkId id) {
        if (lost.contains(id)) {
            lose(id); // This root may be the first that counts it.
            broken = true;
        } else if (isWanted(id)
                && node.store().mover().directoryOf(id).isEmpty()
                && missing.add(id)
                && missing.size() == BATCH) {
            try {
                restore();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    /** Returns the chunks that were evicted to a bucket on purpose. */
    private List<ChunkId> evicted(Set<ChunkId> ids) throws IOException {
        if (ids.isEmpty() || node.remote().isEmpty()) {
            return List.of();
        }
        WriterLease lease = node.store().lease();
        try (lease) {
            return node.remote().get().evictable(ids).stream()
                    .filter(id -> !damaged.contains(ChunkMover.fingerprint(id)))
                    .toList();
        }
    }

    private void restore() throws IOException {
        evicted(missing).forEach(missing::remove);
        if (!missing.isEmpty()) {
            Set<ChunkId> nowhere = node.recover(missing);
            nowhere.forEach(this::lose);
            // The readers of a lost chunk keep its old location, so that they get an error instead of waiting for it.
            readers.redirect(
                    missing.stream().filter(id -> !nowhere.contains(id)).collect(Collectors.toSet()));
            broken |= !nowhere.isEmpty();
            restored += missing.size() - nowhere.size();
            pace.took(node.storedBytes(missing));
            missing.clear();
        }
    }

    /** Returns the number of copies that this host has fetched. */
    public long restored() {
        return restored;
    }

    /** Returns the number of lost chunks of this host's local disks, and of the shards that it counts. */
    public long lostChunks() {
        return counted.size();
    }

    /** Returns the roots that lack a chunk, as {@link Roots#forEachRoot} names them. */
    public Set<String> brokenRoots() {
        return brokenRoots;
    }

    /** Returns whether a chunk is part of a manifest. Every host caches those for garbage collection. */
    public boolean isPiece(long fingerprint) {
        return pieces.contains(fingerprint);
    }
}
