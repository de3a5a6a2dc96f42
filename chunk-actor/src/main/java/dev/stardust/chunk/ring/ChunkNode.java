package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.cluster.ring.RingView;
import dev.stardust.cluster.stream.StreamTransport;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.Behavior;

/**
 * A host's part in the ring of chunks. Its streams and requests outlive the actor system, whose guardian spawns
 * {@link #behavior} under the name {@link ChunkShards#NAME} whenever it starts.
 */
public final class ChunkNode implements AutoCloseable {
    /** How long another host may take to answer. */
    public static final long DEFAULT_TIMEOUT_MS = 10_000;

    /** Requests whose chunks may be on their way here before offers are put off: with the largest chunks 64 MiB. */
    static final int MAX_REQUESTS = 16;

    /** Requests whose chunks may wait to be sent to a host before more are put off. */
    static final int MAX_REPLIES = 8;

    private static final int BLOCKING_THREADS = 4;
    private static final long SUSPECT_NS = TimeUnit.SECONDS.toNanos(10);

    private final String host;
    private final ChunkStore store;
    private final RingView ring;
    private final ChunkPeers peers;
    private final long timeoutMs;
    private final ThreadPoolExecutor blocking;
    private final ChunkInbox inbox;
    private final ChunkClient client;
    private final Set<Supply> supplies = ConcurrentHashMap.newKeySet();
    private final Map<String, Long> suspectSinceNs = new ConcurrentHashMap<>();
    private volatile Supplier<Set<String>> full = Set::of;

    /** With the default time-out. */
    public ChunkNode(String host, ChunkStore store, StreamTransport transport, RingView ring, ChunkPeers peers) {
        this(host, store, transport, ring, peers, DEFAULT_TIMEOUT_MS);
    }

    /**
     * Joins the parts; store, transport and ring stay the caller's.
     *
     * @param host id of this host, as in the ring
     * @param timeoutMs how long another host may take to answer
     */
    public ChunkNode(
            String host, ChunkStore store, StreamTransport transport, RingView ring, ChunkPeers peers, long timeoutMs) {
        this.host = host;
        this.store = store;
        this.ring = ring;
        this.peers = peers;
        this.timeoutMs = timeoutMs;
        this.blocking = new ThreadPoolExecutor(
                BLOCKING_THREADS, BLOCKING_THREADS, 10, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), task -> {
                    Thread thread = new Thread(task, "chunk-io");
                    thread.setDaemon(true);
                    return thread;
                });
        blocking.allowCoreThreadTimeOut(true);
        this.inbox = new ChunkInbox(transport);
        this.client = new ChunkClient(
                host, peers, inbox, handshake -> new ChunkOutbox(transport, handshake, timeoutMs), timeoutMs);
    }

    /** From now on these hosts, whose disks are full, are given chunks only where too few others live. */
    public void sparing(Supplier<Set<String>> hosts) {
        full = hosts;
    }

    Set<String> full() {
        return full.get();
    }

    /** The actor that serves other hosts. */
    public Behavior<ChunkShards.Command> behavior() {
        return ChunkShards.create(this);
    }

    /** The ring as a tier; one for each import, since a put that fails lets all later ones fail. */
    public RingTier tier() {
        return new RingTier(this);
    }

    /** The way into the ring for what is to be compressed at that level of zstd; 0 for the store's own. */
    public ChunkSink sink(int zstdLevel) {
        return new RingSink(this, zstdLevel == 0 ? store().zstdLevel() : zstdLevel);
    }

    /** From now on this host has these chunks too, for itself and for others. */
    public void add(Supply supply) {
        supplies.add(supply);
    }

    /** Takes {@link #add} back. */
    public void remove(Supply supply) {
        supplies.remove(supply);
    }

    boolean isSupplied() {
        return !supplies.isEmpty();
    }

    /** Never fails: what did not come is not here. */
    CompletableFuture<Void> supplied(Collection<ChunkId> ids) {
        return CompletableFuture.allOf(
                        supplies.stream().map(supply -> supply.hurry(ids)).toArray(CompletableFuture[]::new))
                .exceptionally(failure -> null);
    }

    /** Shard of a chunk. */
    public static int shardOf(ChunkId id) {
        return id.shard(HashRing.SHARDS);
    }

    @Override
    public void close() {
        client.outbox().close();
        inbox.close();
        blocking.shutdown();
    }

    String host() {
        return host;
    }

    public ChunkStore store() {
        return store;
    }

    RingView ring() {
        return ring;
    }

    /** The present ring, or a clear error when none is known yet. */
    public HashRing currentRing() {
        return ring.current()
                .orElseThrow(() -> new ChunkTransferException("host " + host
                        + " knows no ring yet: has it joined the cluster, and is there a registry leader?"));
    }

    ChunkPeers peers() {
        return peers;
    }

    ChunkInbox inbox() {
        return inbox;
    }

    ChunkClient client() {
        return client;
    }

    Executor blocking() {
        return blocking;
    }

    long timeoutMs() {
        return timeoutMs;
    }

    /** Notes that a host failed a request: others are preferred for a while. */
    void suspect(String failed) {
        suspectSinceNs.put(failed, System.nanoTime());
    }

    boolean suspected(String member) {
        Long since = suspectSinceNs.get(member);
        return since != null && System.nanoTime() - since < SUSPECT_NS;
    }

    /** All members in the order to turn to for a shard: owners before others, but hosts that seem dead last of all. */
    List<String> order(HashRing by, int shard) {
        List<String> order = new ArrayList<>();
        List<String> unlikely = new ArrayList<>();
        for (String member : by.readOrder(shard)) {
            (likely(member) ? order : unlikely).add(member);
        }
        order.addAll(unlikely);
        return order;
    }

    /** The same for what is to be stored: hosts whose disk is full come after those that have room. */
    List<String> takers(HashRing by, int shard) {
        List<String> order = order(by, shard);
        Set<String> spared = full();
        if (!spared.isEmpty()) {
            order.sort(Comparator.comparing(member -> spared.contains(member) || !likely(member)));
        }
        return order;
    }

    private boolean likely(String member) {
        if (member.equals(host)) {
            return true;
        }
        return peers.alive(member) && !suspected(member);
    }
}
