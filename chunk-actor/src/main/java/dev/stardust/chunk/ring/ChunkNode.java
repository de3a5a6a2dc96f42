package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.RemoteTier;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.cluster.ring.RingView;
import dev.stardust.cluster.stream.BandwidthBudget;
import dev.stardust.cluster.stream.StreamTransport;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.Behavior;

/**
 * This host's endpoint in the distributed chunk store, which spreads chunk replicas over the hosts by a hash ring. It
 * owns the streams and pending requests, which survive a restart of the actor system. On each start, the guardian actor
 * spawns {@link #behavior} under the name {@link ChunkShards#NAME}.
 */
public final class ChunkNode implements AutoCloseable {
    /** The default timeout for another host's response. */
    public static final long DEFAULT_TIMEOUT_MS = 10_000;

    /** With this many incoming transfers pending (up to 64 MiB), further puts are rejected as busy. */
    static final int MAX_REQUESTS = 16;

    /** With this many responses queued for a host, its further gets are rejected as busy. */
    static final int MAX_REPLIES = 8;

    /** A chunk may be evicted between its fetch and its use. */
    static final RetryPolicy READS = RetryPolicy.IMMEDIATE.attempts(4);

    private static final long IDLE_STREAM_MS = 60_000;
    private static final int BLOCKING_THREADS = 4;
    private static final long SUSPECT_NS = TimeUnit.SECONDS.toNanos(10);

    private final String host;
    private final ChunkStore store;
    private final RingView ring;
    private final ChunkPeers peers;
    private final long timeoutMs;
    private final Lane blocking = Background.shared().lane("chunk-io", BLOCKING_THREADS);
    private final ChunkInbox inbox;
    private final ChunkClient client;
    private final PeerBudgets budgets;
    private final Set<Supply> supplies = ConcurrentHashMap.newKeySet();
    private final Map<String, Long> suspectSinceNs = new ConcurrentHashMap<>();
    private volatile Supplier<Set<String>> full = Set::of;
    private volatile RemoteTier remote;
    private final AtomicBoolean misplaced = new AtomicBoolean();

    /** Creates a node with the default timeout. */
    public ChunkNode(String host, ChunkStore store, StreamTransport transport, RingView ring, ChunkPeers peers) {
        this(host, store, transport, ring, peers, DEFAULT_TIMEOUT_MS);
    }

    /**
     * Creates a node. The caller remains responsible for closing the store, the transport and the ring.
     *
     * @param host this host's id in the ring
     * @param timeoutMs the timeout for another host's response
     */
    public ChunkNode(
            String host, ChunkStore store, StreamTransport transport, RingView ring, ChunkPeers peers, long timeoutMs) {
        this.host = host;
        this.store = store;
        this.ring = ring;
        this.peers = peers;
        this.timeoutMs = timeoutMs;

        this.inbox = new ChunkInbox(transport);
        this.budgets = new PeerBudgets(transport.budget());
        this.client = new ChunkClient(
                host,
                peers,
                inbox,
                budgets,
                handshake -> new ChunkOutbox(transport, handshake, timeoutMs, IDLE_STREAM_MS, transport::isLowOnSpace),
                timeoutMs);
    }

    /** Sets the source of the hosts whose disks are full. They receive chunks only if too few other hosts are alive. */
    public void sparing(Supplier<Set<String>> hosts) {
        full = hosts;
    }

    Set<String> full() {
        return full.get();
    }

    /** Sets the tier below the hosts' stores. */
    public void setRemote(RemoteTier tier) {
        remote = tier;
    }

    /** Returns the tier below the hosts' stores. */
    public Optional<RemoteTier> remote() {
        return Optional.ofNullable(remote).filter(RemoteTier::isInUse);
    }

    /** Returns a test for the chunks whose first live owner is this host now. */
    public Predicate<ChunkId> firstOwnerTest() {
        HashRing now = currentRing();
        BitSet shards = new BitSet();
        for (int shard = 0; shard < HashRing.SHARDS; shard++) {
            shards.set(shard, order(now, shard).indexOf(host) == 0);
        }
        return id -> shards.get(shardOf(id));
    }

    /** Returns this host's copy of a chunk if it is intact. */
    public Optional<StoredChunk> readLocal(ChunkId id) throws IOException {
        try {
            Optional<StoredChunk> chunk = store.getStored(id);
            if (chunk.isPresent()) {
                try {
                    ChunkCodec.verify(chunk.get());
                } catch (CorruptChunkException e) {
                    var unused = store.get(id); // Quarantines the chunk.
                    throw e;
                }
            }
            return chunk;
        } catch (CorruptChunkException e) {
            return Optional.empty();
        }
    }

    /**
     * Returns verified chunks from anywhere in the cluster, without adding those of other hosts to this host's store.
     * Blocks.
     */
    public List<StoredChunk> read(List<ChunkId> ids) throws IOException {
        Map<ChunkId, StoredChunk> found = new ConcurrentHashMap<>();
        for (Retry retry = READS.start(); ; ) {
            for (ChunkId id : ids) {
                if (!found.containsKey(id)) {
                    readLocal(id).ifPresent(chunk -> found.put(id, chunk));
                }
            }
            List<ChunkId> missing =
                    ids.stream().filter(id -> !found.containsKey(id)).toList();
            if (missing.isEmpty()) {
                return ids.stream().map(found::get).toList();
            }
            if (!retry.failed()) {
                throw new ChunkMissingException(missing.get(0));
            }
            try {
                new FetchJob(this, missing, chunk -> {
                            ChunkCodec.verify(chunk);
                            found.put(chunk.id(), chunk);
                        })
                        .run()
                        .join();
            } catch (CompletionException e) {
                throw new IOException(Causes.text(e), Causes.of(e));
            }
        }
    }

    /**
     * Fetches chunks into this host's store, and returns those that no live host and no bucket has. Blocks.
     *
     * @throws IOException if that is unknown, because a host or the bucket does not respond
     */
    public Set<ChunkId> recover(Collection<ChunkId> ids) throws IOException {
        try {
            return new FetchJob(this, ids, store::put).runForAvailable().join();
        } catch (CompletionException e) {
            throw new IOException(Causes.text(e), Causes.of(e));
        }
    }

    /** The actor that serves other hosts. */
    public Behavior<ChunkShards.Command> behavior() {
        return ChunkShards.create(this);
    }

    /**
     * Returns a new client of the distributed store. Use one per import, because after a failed put all later puts
     * fail.
     */
    public RingTier tier() {
        return new RingTier(this);
    }

    /** Returns a sink that replicates chunks and compresses them at this zstd level; 0 means the store's level. */
    public ChunkSink sink(int zstdLevel) {
        return new RingSink(this, zstdLevel == 0 ? store().zstdLevel() : zstdLevel);
    }

    /** Adds a source of chunks that this host serves to itself and to other hosts. */
    public void add(Supply supply) {
        supplies.add(supply);
    }

    /** Removes a source that {@link #add} added. */
    public void remove(Supply supply) {
        supplies.remove(supply);
    }

    boolean isSupplied() {
        return !supplies.isEmpty();
    }

    /**
     * Asks all supplies for these chunks. Never fails: a chunk that was not delivered is simply missing from the store.
     */
    CompletableFuture<Void> supplied(Collection<ChunkId> ids) {
        return CompletableFuture.allOf(
                        supplies.stream().map(supply -> supply.hurry(ids)).toArray(CompletableFuture[]::new))
                .exceptionally(failure -> null);
    }

    /** Returns the shard that a chunk belongs to. */
    public static int shardOf(ChunkId id) {
        return id.shard(HashRing.SHARDS);
    }

    @Override
    public void close() {
        client.outbox().close();
        inbox.close();
        blocking.shutdown();
    }

    /** Returns this host's id. */
    public String host() {
        return host;
    }

    public ChunkStore store() {
        return store;
    }

    RingView ring() {
        return ring;
    }

    /** Returns the current hash ring, or throws {@link ChunkTransferException} if none is known yet. */
    public HashRing currentRing() {
        return ring.current()
                .orElseThrow(() -> new ChunkTransferException("host " + host
                        + " has not received the chunk placement (hash ring) yet: check that it has joined the"
                        + " cluster and that the cluster has a leader"));
    }

    ChunkPeers peers() {
        return peers;
    }

    ChunkInbox inbox() {
        return inbox;
    }

    /** Returns the host's bandwidth budget. */
    public BandwidthBudget budget() {
        return budgets.shared();
    }

    PeerBudgets budgets() {
        return budgets;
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

    /** Records that a request to a host failed, so that other hosts are preferred for a while. */
    void suspect(String failed) {
        suspectSinceNs.put(failed, System.nanoTime());
    }

    boolean suspected(String member) {
        Long since = suspectSinceNs.get(member);
        return since != null && System.nanoTime() - since < SUSPECT_NS;
    }

    /**
     * Returns all hosts in the order in which to try them for a shard: owners first, and hosts that seem to be down
     * last.
     */
    List<String> order(HashRing by, int shard) {
        List<String> order = new ArrayList<>();
        List<String> unlikely = new ArrayList<>();
        for (String member : by.readOrder(shard)) {
            (seemsAlive(member) ? order : unlikely).add(member);
        }
        order.addAll(unlikely);
        return order;
    }

    /** Like {@link #order}, for writes: spread over the zones, and hosts with a full disk after those with free space. */
    List<String> writeOrder(HashRing by, int shard) {
        Set<String> spared = full();
        Map<Boolean, List<String>> usable = order(by, shard).stream()
                .collect(Collectors.partitioningBy(member -> !spared.contains(member) && seemsAlive(member)));
        List<String> order = new ArrayList<>(by.zones().spread(usable.get(true)));
        order.addAll(usable.get(false));
        return order;
    }

    /** Returns the size of this host's copies of these chunks. */
    public long storedBytes(Collection<ChunkId> ids) throws IOException {
        long bytes = 0;
        for (ChunkId id : ids) {
            bytes += store.locate(id).map(ChunkLocation::storedLength).orElse(0);
        }
        return bytes;
    }

    /** Records that this host has a new chunk whose owners may lack it. Call it after the put, so that a pass finds it. */
    void noteMisplaced() {
        misplaced.set(true);
    }

    /** Returns whether a chunk's owners may have missed a write since the last call. */
    public boolean takeMisplaced() {
        return misplaced.getAndSet(false);
    }

    boolean seemsAlive(String member) {
        if (member.equals(host)) {
            return true;
        }
        return peers.alive(member) && !suspected(member);
    }
}
