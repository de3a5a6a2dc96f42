package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.ring.HashRing;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes chunks to the distributed chunk store. Each chunk goes to all owners of its shard, in batches, and data is
 * sent only to owners that lack it. {@link #sync} returns when all owners have all chunks on disk. If an owner fails,
 * the next untried host replaces it; readers ask that host when the owner lacks the chunk. A put blocks while the send
 * buffer is full. Once too few hosts accept a chunk, all later calls fail.
 */
final class RingSink implements ChunkSink {
    private static final Logger LOG = LoggerFactory.getLogger(RingSink.class);
    private static final long MAX_WAITING_BYTES = 16 << 20;
    private static final RetryPolicy ON_FAILURE = RetryPolicy.IMMEDIATE.attempts(2);
    private static final RetryPolicy WHILE_BUSY = RetryPolicy.POLL.attempts(300);
    private static final long POLL_INTERVAL_MS = 50;

    /** If no other host is left, a write succeeds with this many copies. Otherwise more copies would mean more outages. */
    private static final int LEAST_COPIES = 2;

    private final ChunkNode node;
    private final int zstdLevel;

    /** When each host last stored a batch. */
    private final Map<String, Long> storedAtNs = new ConcurrentHashMap<>();

    // Guarded by this.
    private final Map<ChunkId, Item> waiting = new HashMap<>();
    private final Map<String, List<Item>> filling = new HashMap<>();
    private long waitingBytes;
    private IOException failure;

    private static final class Item {
        private final StoredChunk chunk;
        /** The hosts that have the chunk, are about to receive it, or failed. */
        private final Set<String> tried = new HashSet<>();

        private int owed;

        /** The hosts that have the chunk or are about to receive it. */
        private int copies;

        Item(StoredChunk chunk) {
            this.chunk = chunk;
        }
    }

    private record Batch(String host, List<Item> items, int attempt, int retries) {}

    RingSink(ChunkNode node, int zstdLevel) {
        this.zstdLevel = zstdLevel;
        this.node = node;
    }

    /**
     * Queues a chunk for replication; see {@link ChunkSink#put}.
     *
     * @return 0 if the chunk is already queued or this host has it; otherwise its stored size, because it is not
     *     yet known whether other hosts have it
     */
    @Override
    public int put(ChunkId id, ByteBuffer raw) throws IOException {
        List<String> hosts = hostsFor(id);
        if (hosts.equals(List.of(node.host()))) {
            return zstdLevel == node.store().zstdLevel() || node.store().has(id)
                    ? node.store().put(id, raw)
                    : node.store().put(heapCopy(ChunkCodec.encode(id, raw, zstdLevel)));
        }
        return replicate(stored(id, raw), hosts);
    }

    @Override
    public void putVerified(StoredChunk chunk) throws IOException {
        List<String> hosts = hostsFor(chunk.id());
        if (hosts.equals(List.of(node.host()))) {
            node.store().putVerified(chunk);
        } else {
            ChunkCodec.verify(chunk);
            replicate(heapCopy(chunk), hosts);
        }
    }

    private List<String> hostsFor(ChunkId id) {
        HashRing ring = node.currentRing();
        int shard = ChunkNode.shardOf(id);
        List<String> hosts = new ArrayList<>(
                node.writeOrder(ring, shard).subList(0, ring.owners(shard).size()));
        while (hosts.size() > LEAST_COPIES && !node.peers().alive(hosts.get(hosts.size() - 1))) {
            hosts.remove(hosts.size() - 1);
        }
        return hosts;
    }

    private int replicate(StoredChunk chunk, List<String> hosts) throws IOException {
        boolean mine = hosts.contains(node.host());
        Item item = new Item(chunk);
        item.copies = hosts.size();
        int added = mine ? node.store().put(item.chunk) : 0;
        if (mine && !hosts.containsAll(node.currentRing().owners(ChunkNode.shardOf(chunk.id())))) {
            node.noteMisplaced();
        }
        int length = item.chunk.bytes().remaining();
        flushUntil(() -> waitingBytes == 0 || waitingBytes + length <= MAX_WAITING_BYTES);
        List<Batch> full = new ArrayList<>();
        synchronized (this) {
            if (waiting.putIfAbsent(chunk.id(), item) != null) {
                return 0;
            }
            waitingBytes += length;
            if (mine) {
                item.tried.add(node.host());
            }
            for (String host : hosts) {
                if (!host.equals(node.host())) {
                    enqueue(host, item, full);
                }
            }
        }
        full.forEach(this::dispatch);
        return mine ? added : length;
    }

    @Override
    public void sync() throws IOException {
        flushUntil(waiting::isEmpty);
        node.store().sync();
    }

    /**
     * Reuses the local copy if there is one: most chunks of a snapshot are already stored and need not be compressed
     * again.
     */
    private StoredChunk stored(ChunkId id, ByteBuffer raw) throws IOException {
        try {
            Optional<StoredChunk> here = node.store().getStored(id);
            if (here.isPresent()) {
                return here.get();
            }
        } catch (CorruptChunkException e) {
            LOG.warn("the local copy of a chunk is damaged, storing the chunk again: {}", e.getMessage());
        }
        return heapCopy(ChunkCodec.encode(id, raw, zstdLevel));
    }

    private static StoredChunk heapCopy(StoredChunk chunk) {
        byte[] bytes = new byte[chunk.bytes().remaining()];
        chunk.bytes().get(chunk.bytes().position(), bytes);
        return new StoredChunk(chunk.id(), chunk.rawLength(), chunk.compressed(), ByteBuffer.wrap(bytes));
    }

    private void enqueue(String host, Item item, List<Batch> full) {
        item.tried.add(host);
        item.owed++;
        List<Item> batch = filling.computeIfAbsent(host, key -> new ArrayList<>());
        batch.add(item);
        if (batch.size() == ChunkMessages.BATCH_CHUNKS) {
            full.add(new Batch(host, filling.remove(host), 1, 0));
        }
    }

    private void flush(List<Batch> rest) {
        filling.forEach((host, items) -> rest.add(new Batch(host, items, 1, 0)));
        filling.clear();
    }

    private void dispatch(Batch batch) {
        try {
            HashRing ring = node.currentRing();
            List<StoredChunk> chunks =
                    batch.items().stream().map(item -> item.chunk).toList();
            boolean anywhere =
                    chunks.stream().anyMatch(chunk -> !ring.owns(batch.host(), ChunkNode.shardOf(chunk.id())));
            CompletableFuture<Void> unused = node.client()
                    .put(batch.host(), ring.epoch(), chunks, anywhere)
                    .whenComplete((done, problem) -> node.blocking().execute(() -> onDone(batch, problem)));
        } catch (RuntimeException e) {
            fail(new IOException("cannot send chunks to host " + batch.host() + ": " + e.getMessage(), e));
        }
    }

    private void onDone(Batch batch, Throwable problem) {
        if (problem == null) {
            storedAtNs.put(batch.host(), System.nanoTime());
            release(batch.items());
            return;
        }
        Throwable cause = Causes.of(problem);
        if (cause instanceof RetryLaterException && (WHILE_BUSY.allows(batch.retries()) || isStoring(batch.host()))) {
            Batch again = new Batch(batch.host(), batch.items(), batch.attempt(), batch.retries() + 1);
            Background.shared().after("chunk-retry", WHILE_BUSY.delayMs(), () -> node.blocking()
                    .execute(() -> dispatch(again)));
            return;
        }
        LOG.info(
                "host {} failed to store {} chunks: {}",
                batch.host(),
                batch.items().size(),
                Causes.text(cause));
        if (ON_FAILURE.allows(batch.attempt()) && !node.suspected(batch.host())) {
            node.suspect(batch.host());
            dispatch(new Batch(batch.host(), batch.items(), batch.attempt() + 1, batch.retries()));
            return;
        }
        node.suspect(batch.host());
        reroute(batch, cause);
    }

    /** On a slow link, the other batches of this sink can keep a host busy until the last one is sent. */
    private boolean isStoring(String host) {
        Long atNs = storedAtNs.get(host);
        return atNs != null && System.nanoTime() - atNs < TimeUnit.MILLISECONDS.toNanos(node.timeoutMs());
    }

    private synchronized void release(List<Item> items) {
        for (Item item : items) {
            item.owed--;
            if (item.owed == 0) {
                waiting.remove(item.chunk.id());
                waitingBytes -= item.chunk.bytes().remaining();
            }
        }
        notifyAll();
    }

    /** Sends each chunk of a failed batch to the next untried host. */
    private void reroute(Batch batch, Throwable cause) {
        List<Batch> next = new ArrayList<>();
        synchronized (this) {
            HashRing ring = node.currentRing();
            Map<String, List<Item>> byHost = new HashMap<>();
            for (Item item : batch.items()) {
                String other = node.writeOrder(ring, ChunkNode.shardOf(item.chunk.id())).stream()
                        .filter(host -> !item.tried.contains(host))
                        .findFirst()
                        .orElse(null);
                if (other == null && item.copies > LEAST_COPIES) {
                    item.copies--;
                    node.noteMisplaced();
                    release(List.of(item));
                    continue;
                }
                if (other == null) {
                    fail(new IOException("cannot store chunk " + item.chunk.id() + " on "
                            + LEAST_COPIES + " hosts: no other host is left to try after host "
                            + batch.host() + " failed: " + Causes.text(cause)));
                    return;
                }
                item.tried.add(other);
                byHost.computeIfAbsent(other, key -> new ArrayList<>()).add(item);
            }
            byHost.forEach((host, items) -> next.add(new Batch(host, items, 1, 0)));
        }
        next.forEach(this::dispatch);
    }

    private synchronized void fail(IOException e) {
        if (failure == null) {
            failure = e;
        }
        notifyAll();
    }

    private void throwFailure() throws IOException {
        if (failure != null) {
            throw new IOException(failure.getMessage(), failure);
        }
    }

    /**
     * Sends all queued chunks, including partial batches, until the condition holds. It polls, because other threads
     * keep queueing chunks.
     */
    private void flushUntil(BooleanSupplier enough) throws IOException {
        while (true) {
            List<Batch> rest = new ArrayList<>();
            synchronized (this) {
                throwFailure();
                if (enough.getAsBoolean()) {
                    return;
                }
                flush(rest);
            }
            rest.forEach(this::dispatch);
            synchronized (this) {
                if (failure == null && !enough.getAsBoolean()) {
                    awaitChange();
                }
            }
        }
    }

    @SuppressWarnings("WaitNotInLoop") // flushUntil is the loop
    private void awaitChange() throws IOException {
        try {
            wait(POLL_INTERVAL_MS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while sending chunks to other hosts");
        }
    }
}
