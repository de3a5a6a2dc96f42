package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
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
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Fetches a set of chunks from other hosts, in rounds. Each round requests every missing chunk from the best host not
 * yet tried for it. Hosts are queried in parallel, with two batches in flight each. A busy host, or one with another
 * ring epoch, is retried. A host that fails is skipped, and tried last for a while. If no other host has a chunk, a
 * live host that timed out is asked again until the deadline.
 */
final class FetchJob {
    private static final Logger LOG = LoggerFactory.getLogger(FetchJob.class);
    private static final int LANES = 2;
    private static final long SUPPLY_HEAD_START_MS = 200;
    private static final long DEADLINE_TIMEOUTS = 6;
    private static final String CHECK_HOSTS = ". Check the hosts with 'stardust node ls', and try again";

    /** Stands for the remote tier among the hosts. */
    private static final Target REMOTE = new Target("the bucket", true);

    private final ChunkNode node;
    private final Receiver receiver;

    // Guarded by this.
    private final Set<ChunkId> wanted;
    private final Map<ChunkId, Set<String>> asked = new HashMap<>();
    private final Map<String, List<ChunkId>> lacking = new HashMap<>();

    /** The hosts that may have a chunk but did not respond in time. The latest timeout comes last. */
    private final Map<ChunkId, Set<String>> timedOut = new HashMap<>();

    /** The chunks that no live host and no remote tier has; null if such a chunk fails the job. */
    private Set<ChunkId> absent;

    private boolean hostFailed;
    private long deadlineNs;
    private String lastProblem = "";
    private String remoteProblem = "";
    private boolean retryLater;
    private int here;
    private int fetched;
    private long fetchedBytes;

    private record Target(String host, boolean anywhere) {}

    /** Verifies and keeps the chunks that other hosts send. The remote tier always adds its chunks to the store. */
    @FunctionalInterface
    interface Receiver {
        void accept(StoredChunk chunk) throws IOException;
    }

    FetchJob(ChunkNode node, Collection<ChunkId> ids, Receiver receiver) {
        this.receiver = receiver;
        this.node = node;
        this.wanted = new LinkedHashSet<>(ids);
        this.deadlineNs = nextDeadlineNs();
    }

    /** Returns the deadline for the next chunk to arrive. */
    private long nextDeadlineNs() {
        return System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(DEADLINE_TIMEOUTS * node.timeoutMs());
    }

    /** Asks this host's supplies first. If they are slow, the cluster is asked too, and the first success counts. */
    CompletableFuture<FetchReport> run() {
        if (!node.isSupplied()) {
            return runWithoutSupplies();
        }
        CompletableFuture<Void> supplied = node.supplied(List.copyOf(wanted));
        return supplied.copy()
                .completeOnTimeout(null, SUPPLY_HEAD_START_MS, TimeUnit.MILLISECONDS)
                .thenCompose(ready -> supplied.isDone() ? runWithoutSupplies() : race(supplied));
    }

    /** Fetches what the live hosts and the remote tier have, and returns the rest. Fails if one of them does not respond. */
    CompletableFuture<Set<ChunkId>> runForAvailable() {
        synchronized (this) {
            absent = new HashSet<>();
        }
        return runWithoutSupplies().thenApply(report -> absent);
    }

    CompletableFuture<FetchReport> runWithoutSupplies() {
        return CompletableFuture.runAsync(this::dropLocal, node.blocking()).thenCompose(ready -> round());
    }

    private CompletableFuture<FetchReport> race(CompletableFuture<Void> supplied) {
        CompletableFuture<FetchReport> result = runWithoutSupplies()
                .exceptionallyCompose(failure -> supplied.thenCompose(ready -> runWithoutSupplies()));
        var unused = supplied.thenRunAsync(() -> reportIfComplete().ifPresent(result::complete), node.blocking());
        return result;
    }

    private synchronized Optional<FetchReport> reportIfComplete() {
        dropLocal();
        return wanted.isEmpty() ? Optional.of(new FetchReport(here, fetched, fetchedBytes)) : Optional.empty();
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
                throw new ChunkTransferException(
                        "timed out fetching " + wanted.size() + " chunks: " + lastProblem + CHECK_HOSTS);
            }
            ring = node.currentRing();
            plan = plan(ring);
            pace = retryLater
                    ? task -> Background.shared().after("chunk-retry", RetryPolicy.POLL.delayMs(), () -> node.blocking()
                            .execute(task))
                    : node.blocking();
            retryLater = false;
        }
        List<CompletableFuture<Void>> lanes = new ArrayList<>();
        plan.forEach((target, ids) -> {
            if (target.equals(REMOTE)) {
                lanes.add(requestRemote(ids));
                return;
            }
            List<List<ChunkId>> batches = Batches.of(ids);
            for (int lane = 0; lane < LANES; lane++) {
                lanes.add(lane(ring, target, batches, lane));
            }
        });
        return CompletableFuture.allOf(lanes.toArray(CompletableFuture[]::new)).thenComposeAsync(done -> round(), pace);
    }

    private Map<Target, List<ChunkId>> plan(HashRing ring) {
        Map<Target, List<ChunkId>> plan = new HashMap<>();
        boolean hasRemote = node.remote().isPresent();
        for (ChunkId id : wanted) {
            int shard = ChunkNode.shardOf(id);
            Set<String> done = asked.getOrDefault(id, Set.of());
            String next = node.order(ring, shard).stream()
                    .filter(host -> !host.equals(node.host()) && !done.contains(host))
                    .filter(host -> absent == null || node.peers().alive(host))
                    .findFirst()
                    .orElse(null);
            boolean asksRemote = hasRemote && !done.contains(REMOTE.host()) && (next == null || !node.seemsAlive(next));
            if (absent != null && !asksRemote && next == null) {
                if (hostFailed || !remoteProblem.isEmpty()) {
                    throw notFound(id, done);
                }
                absent.add(id);
                continue;
            }
            if (next == null && !asksRemote) {
                next = timedOut.getOrDefault(id, Set.of()).stream()
                        .filter(node.peers()::alive)
                        .findFirst()
                        .orElseThrow(() -> notFound(id, done));
            }
            plan.computeIfAbsent(
                            asksRemote ? REMOTE : new Target(next, !ring.owns(next, shard)), key -> new ArrayList<>())
                    .add(id);
        }
        if (absent != null) {
            wanted.removeAll(absent);
            lacking.values().forEach(chunks -> chunks.removeAll(absent));
        }
        return plan;
    }

    private ChunkTransferException notFound(ChunkId id, Set<String> hosts) {
        if (!remoteProblem.isEmpty()) {
            return new ChunkTransferException(
                    "chunk " + id + " is on no reachable host, and the bucket failed: " + remoteProblem);
        }
        Set<String> silent = timedOut.getOrDefault(id, Set.of());
        if (!silent.isEmpty()) {
            return new ChunkTransferException("cannot fetch chunk " + id + ": " + new TreeSet<>(silent)
                    + " did not respond, and no other host has it" + CHECK_HOSTS);
        }
        return new ChunkTransferException("chunk " + id + " was not found on any host; asked "
                + (hosts.isEmpty() ? "no other host, because the cluster has none" : new TreeSet<>(hosts))
                + (lastProblem.isEmpty() ? "" : "; " + lastProblem));
    }

    private CompletableFuture<Void> requestRemote(List<ChunkId> ids) {
        return node.remote()
                .map(remote -> remote.bring(ids))
                .orElseGet(() -> CompletableFuture.completedFuture(null))
                .handleAsync(
                        (done, failure) -> {
                            onRemoteDone(ids, failure);
                            return null;
                        },
                        node.blocking());
    }

    private synchronized void onRemoteDone(List<ChunkId> ids, Throwable failure) {
        if (failure != null) {
            remoteProblem = Causes.text(failure);
        }
        deadlineNs = nextDeadlineNs();
        Set<ChunkId> arrived = new HashSet<>();
        try {
            for (ChunkId id : ids) {
                Optional<ChunkLocation> at = node.store().locate(id);
                if (at.isPresent()) {
                    arrived.add(id);
                    fetchedBytes += at.get().storedLength();
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        fetched += arrived.size();
        wanted.removeAll(arrived);
        // After a partial success, the other chunks may have arrived too and been evicted again.
        if (failure != null || arrived.isEmpty()) {
            ids.forEach(id -> markAsked(id, REMOTE.host()));
        }
        // The owners have evicted these chunks, so they need no repair.
        lacking.values().forEach(chunks -> chunks.removeAll(arrived));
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
        long startNs = System.nanoTime();
        return node.client()
                .get(target.host(), ring.epoch(), batch, target.anywhere())
                .handleAsync(
                        (got, failure) -> {
                            if (failure != null) {
                                onFailure(target, batch, Causes.of(failure));
                                return false;
                            }
                            onGot(target, got);
                            if (!got.chunks().isEmpty()) {
                                node.store()
                                        .reads()
                                        .record(TierLevel.PEERS, got.chunks().size(), System.nanoTime() - startNs);
                            }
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
        hostFailed = true;
        node.suspect(target.host());
        for (ChunkId id : batch) {
            markAsked(id, target.host());
            if (failure instanceof TimeoutException) {
                timedOut.computeIfAbsent(id, key -> new LinkedHashSet<>()).add(target.host());
            }
        }
    }

    private void onGot(Target target, ChunkClient.Got got) {
        Set<ChunkId> bad = new HashSet<>(got.missing());
        for (StoredChunk chunk : got.chunks()) {
            try {
                receiver.accept(chunk);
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
        if (timedOut.containsKey(id)) {
            timedOut.get(id).remove(host);
        }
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
