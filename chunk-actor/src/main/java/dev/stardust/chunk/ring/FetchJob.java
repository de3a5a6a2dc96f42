package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.ring.HashRing;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Fetches a set of chunks from other hosts, in rounds. Each round requests every missing chunk from the best host not
 * yet tried for it. Hosts are queried in parallel, with two batches in flight each. A busy host, or one with another
 * ring epoch, is retried. A host that fails is skipped, and tried last for a while.
 */
final class FetchJob {
    private static final Logger LOG = LoggerFactory.getLogger(FetchJob.class);
    private static final int LANES = 2;
    private static final long RETRY_MS = 100;
    private static final long DEADLINE_TIMEOUTS = 6;

    private final ChunkNode node;

    // Guarded by this.
    private final Set<ChunkId> wanted;
    private final Map<ChunkId, Set<String>> asked = new HashMap<>();
    private final Map<String, List<ChunkId>> lacking = new HashMap<>();
    private long deadlineNs;
    private String lastProblem = "";
    private boolean retryLater;
    private int here;
    private int fetched;
    private long fetchedBytes;

    private record Target(String host, boolean anywhere) {}

    FetchJob(ChunkNode node, Collection<ChunkId> ids) {
        this.node = node;
        this.wanted = new LinkedHashSet<>(ids);
        this.deadlineNs = nextDeadlineNs();
    }

    /** Returns the deadline for the next chunk to arrive. */
    private long nextDeadlineNs() {
        return System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(DEADLINE_TIMEOUTS * node.timeoutMs());
    }

    CompletableFuture<FetchReport> run() {
        return node.supplied(wanted)
                .thenRunAsync(this::dropLocal, node.blocking())
                .thenCompose(ready -> round());
    }

    private synchronized void dropLocal() {
        try {
            for (ChunkId id : List.copyOf(wanted)) {
                if (node.store().has(id)) {
                    wanted.remove(id);
                    here++;
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private CompletableFuture<FetchReport> round() {
        HashRing ring;
        Map<Target, List<ChunkId>> plan;
        Executor pace;
        synchronized (this) {
            if (wanted.isEmpty()) {
                return finish();
            }
            if (System.nanoTime() - deadlineNs > 0) {
                throw new ChunkTransferException("timed out fetching " + wanted.size() + " chunks: " + lastProblem);
            }
            ring = node.currentRing();
            plan = plan(ring);
            pace = retryLater
                    ? CompletableFuture.delayedExecutor(RETRY_MS, TimeUnit.MILLISECONDS, node.blocking())
                    : node.blocking();
            retryLater = false;
        }
        List<CompletableFuture<Void>> lanes = new ArrayList<>();
        plan.forEach((target, ids) -> {
            List<List<ChunkId>> batches = Batches.of(ids);
            for (int lane = 0; lane < LANES; lane++) {
                lanes.add(lane(ring, target, batches, lane));
            }
        });
        return CompletableFuture.allOf(lanes.toArray(CompletableFuture[]::new)).thenComposeAsync(done -> round(), pace);
    }

    private Map<Target, List<ChunkId>> plan(HashRing ring) {
        Map<Target, List<ChunkId>> plan = new HashMap<>();
        for (ChunkId id : wanted) {
            int shard = ChunkNode.shardOf(id);
            Set<String> done = asked.getOrDefault(id, Set.of());
            String next = node.order(ring, shard).stream()
                    .filter(host -> !host.equals(node.host()) && !done.contains(host))
                    .findFirst()
                    .orElseThrow(() -> new ChunkTransferException("chunk " + id + " was not found on any host; asked "
                            + (done.isEmpty() ? "no other host, because the cluster has none" : new TreeSet<>(done))
                            + (lastProblem.isEmpty() ? "" : "; " + lastProblem)));
            plan.computeIfAbsent(new Target(next, !ring.owns(next, shard)), key -> new ArrayList<>())
                    .add(id);
        }
        return plan;
    }

    /** Requests every LANES-th batch, sequentially. */
    private CompletableFuture<Void> lane(HashRing ring, Target target, List<List<ChunkId>> batches, int from) {
        if (from >= batches.size()) {
            return CompletableFuture.completedFuture(null);
        }
        return request(ring, target, batches.get(from))
                .thenCompose(goOn ->
                        goOn ? lane(ring, target, batches, from + LANES) : CompletableFuture.completedFuture(null));
    }

    /** Requests one batch. Completes with whether to send this host more requests in this round. */
    private CompletableFuture<Boolean> request(HashRing ring, Target target, List<ChunkId> batch) {
        return node.client()
                .get(target.host(), ring.epoch(), batch, target.anywhere())
                .handleAsync(
                        (got, failure) -> {
                            if (failure != null) {
                                onFailure(target, batch, Causes.of(failure));
                                return false;
                            }
                            onGot(target, got);
                            return true;
                        },
                        node.blocking());
    }

    private synchronized void onFailure(Target target, List<ChunkId> batch, Throwable failure) {
        lastProblem = "host " + target.host() + ": " + Causes.text(failure);
        if (failure instanceof RetryLaterException) {
            retryLater = true;
            return;
        }
        node.suspect(target.host());
        batch.forEach(id -> markAsked(id, target.host()));
    }

    private void onGot(Target target, ChunkClient.Got got) {
        Set<ChunkId> bad = new HashSet<>(got.missing());
        for (StoredChunk chunk : got.chunks()) {
            try {
                node.store().put(chunk);
                onTaken(chunk);
            } catch (CorruptChunkException e) {
                LOG.warn("host {} sent a damaged chunk: {}", target.host(), e.getMessage());
                bad.add(chunk.id());
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        synchronized (this) {
            for (ChunkId id : bad) {
                markAsked(id, target.host());
                if (!target.anywhere()) {
                    lacking.computeIfAbsent(target.host(), host -> new ArrayList<>())
                            .add(id);
                }
            }
        }
    }

    private synchronized void onTaken(StoredChunk chunk) {
        wanted.remove(chunk.id());
        deadlineNs = nextDeadlineNs();
        fetched++;
        fetchedBytes += chunk.bytes().remaining();
    }

    private void markAsked(ChunkId id, String host) {
        asked.computeIfAbsent(id, key -> new HashSet<>()).add(host);
    }

    private synchronized CompletableFuture<FetchReport> finish() {
        if (!lacking.isEmpty()) {
            node.blocking().execute(this::repair);
        }
        return CompletableFuture.completedFuture(new FetchReport(here, fetched, fetchedBytes));
    }

    /** Read repair: sends owners the chunks that they lacked, in the background. */
    private synchronized void repair() {
        long epoch = node.currentRing().epoch();
        lacking.forEach((host, ids) -> {
            for (List<ChunkId> batch : Batches.of(ids)) {
                List<StoredChunk> chunks = batch.stream()
                        .flatMap(id -> ChunkShard.readable(node.store(), id).stream())
                        .toList();
                CompletableFuture<Void> unused = node.client()
                        .put(host, epoch, chunks, false)
                        .whenComplete((done, failure) -> {
                            if (failure != null) {
                                LOG.info(
                                        "cannot restore the missing replicas on host {} ({} chunks): {}",
                                        host,
                                        chunks.size(),
                                        Causes.text(failure));
                            }
                        });
            }
        });
    }
}
