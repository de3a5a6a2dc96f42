package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.Pace;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.ring.HashRing;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/**
 * One re-replication pass: offers each chunk on this host to the hosts that should hold a replica. These are the first
 * hosts in the shard's order that are alive and have free space. Only chunks that a host lacks are read and sent, and
 * nothing is deleted.
 */
public final class CopyPass {
    private static final RetryPolicy OFFERS = RetryPolicy.STEADY.attempts(3);

    private final ChunkNode node;
    private final HashRing ring;
    private final Holders holders;
    private final long bytesPerSecond;

    /** @param bytesPerSecond 0 for no limit */
    public CopyPass(ChunkNode node, HashRing ring, Set<String> living, long bytesPerSecond) {
        this.node = node;
        this.ring = ring;
        Set<String> roomy = new HashSet<>(living);
        roomy.removeAll(node.full());
        this.holders = new Holders(ring, roomy.size() < ring.snapshot().replication() ? living : roomy);
        this.bytesPerSecond = bytesPerSecond;
    }

    /**
     * Returns when every target host has its replicas on disk. If one host fails, the others still get theirs.
     *
     * @param progress receives numbers of chunks, not bytes
     * @throws IOException naming a host that did not accept its replicas; all hosts refuse once the ring has
     *     changed
     */
    public void run(Progress progress) throws IOException {
        run(progress, given -> {});
    }

    /**
     * Like {@link #run(Progress)}. {@code given} receives each chunk once when another host holds it, before the
     * progress update that counts it.
     */
    public void run(Progress progress, Consumer<Collection<ChunkId>> given) throws IOException {
        ChunkStore store = node.store();
        Map<String, IOException> failed = new TreeMap<>();
        AtomicLong visited = new AtomicLong();
        store.mover().forEachChunk(ids -> {
            Set<ChunkId> elsewhere = new HashSet<>();
            for (Map.Entry<String, List<ChunkId>> due : byHost(ids).entrySet()) {
                try {
                    for (List<ChunkId> batch :
                            failed.containsKey(due.getKey()) ? List.<List<ChunkId>>of() : Batches.of(due.getValue())) {
                        new Pace(bytesPerSecond).took(offer(due.getKey(), batch, false));
                        elsewhere.addAll(batch);
                    }
                } catch (CompletionException e) {
                    failed.put(
                            due.getKey(),
                            new IOException(
                                    "cannot replicate chunks to host " + due.getKey() + ": " + Causes.text(e), e));
                }
            }
            given.accept(elsewhere);
            long done = visited.addAndGet(ids.size());
            progress.bytes(done, Math.max(done, store.stats().chunks()));
        });
        if (!failed.isEmpty()) {
            throw failed.values().iterator().next();
        }
    }

    /**
     * Returns those of this host's chunks that belong on other hosts only, once each of these hosts has verified its
     * copy.
     */
    public List<ChunkId> verifiedSurplus(List<ChunkId> ids) throws IOException {
        Map<Integer, Boolean> foreign = new HashMap<>();
        List<ChunkId> surplus = present(ids.stream()
                .filter(id -> foreign.computeIfAbsent(
                        ChunkNode.shardOf(id),
                        shard -> !ring.owns(node.host(), shard)
                                && !holders.of(shard).contains(node.host())))
                .toList());
        for (Map.Entry<String, List<ChunkId>> due : byHost(surplus).entrySet()) {
            for (List<ChunkId> batch : Batches.of(due.getValue())) {
                try {
                    offer(due.getKey(), batch, true);
                } catch (CompletionException e) {
                    throw new IOException("host " + due.getKey() + " cannot verify its copies: " + Causes.text(e), e);
                }
                // The host reads every chunk, whether or not it is sent.
                new Pace(bytesPerSecond).took(node.storedBytes(batch));
            }
        }
        // An offer leaves out the chunks that turn out to be damaged here, so no host has confirmed those.
        return present(surplus);
    }

    private List<ChunkId> present(List<ChunkId> ids) throws IOException {
        List<ChunkId> here = new ArrayList<>();
        for (ChunkId id : new LinkedHashSet<>(ids)) {
            if (node.store().locate(id).isPresent()) {
                here.add(id);
            }
        }
        return here;
    }

    /** Returns the hosts that hold the replicas after a successful pass. */
    public Holders holders() {
        return holders;
    }

    private Map<String, List<ChunkId>> byHost(List<ChunkId> ids) {
        Map<String, List<ChunkId>> due = new HashMap<>();
        Map<Integer, List<String>> byShard = new HashMap<>();
        for (ChunkId id : ids) {
            byShard.computeIfAbsent(ChunkNode.shardOf(id), holders::of)
                    .forEach(host ->
                            due.computeIfAbsent(host, none -> new ArrayList<>()).add(id));
        }
        due.remove(node.host());
        return due;
    }

    /**
     * Returns the bytes sent. A damaged chunk fails one attempt, is quarantined, and is left out of the next attempt.
     */
    private long offer(String host, List<ChunkId> batch, boolean verify) throws IOException {
        AtomicLong sent = new AtomicLong();
        return OFFERS.call(CompletionException.class::isInstance, () -> {
            List<ChunkId> here = present(batch);
            if (!here.isEmpty()) {
                node.client()
                        .offer(
                                host,
                                ring.epoch(),
                                here,
                                true,
                                verify,
                                wanted -> CompletableFuture.supplyAsync(() -> read(wanted, sent), node.blocking()))
                        .join();
            }
            return sent.get();
        });
    }

    private List<StoredChunk> read(Set<ChunkId> wanted, AtomicLong bytes) {
        List<StoredChunk> chunks = wanted.stream()
                .flatMap(id -> ChunkShard.readable(node.store(), id).stream())
                .toList();
        chunks.forEach(chunk -> bytes.addAndGet(chunk.bytes().remaining()));
        return chunks;
    }
}
