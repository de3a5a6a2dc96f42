package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.ring.ChunkMessages.ChunksSent;
import dev.stardust.chunk.ring.ChunkMessages.ChunksStored;
import dev.stardust.chunk.ring.ChunkMessages.ChunksWanted;
import dev.stardust.chunk.ring.ChunkMessages.GetChunks;
import dev.stardust.chunk.ring.ChunkMessages.OpenStream;
import dev.stardust.chunk.ring.ChunkMessages.PutChunks;
import dev.stardust.chunk.ring.ChunkMessages.Reply;
import dev.stardust.chunk.ring.ChunkMessages.StreamOpened;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.stream.StreamSession;
import java.security.SecureRandom;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;

/**
 * Sends chunk requests to the {@link ChunkShards} actors of other hosts. Its futures fail with {@link RetryLaterException},
 * {@link ChunkTransferException} or a timeout.
 */
final class ChunkClient {
    /** Limits buffered responses to 32 MiB with the largest chunks, and typically to a quarter of that. */
    private static final int CONCURRENT_GETS = 8;

    private final String self;
    private final ChunkPeers peers;
    private final ChunkInbox inbox;
    private final ChunkOutbox outbox;
    private final PeerBudgets budgets;
    private final long timeoutMs;
    private final TransferTimeouts incoming;
    private final TransferTimeouts outgoing;
    private final AsyncPermits gets = new AsyncPermits(CONCURRENT_GETS);
    private final Map<Long, PendingRequest> asked = new ConcurrentHashMap<>();
    /** Starts at a random value, so that responses to this host's previous process match no current request. */
    private final AtomicLong nextRequest = new AtomicLong(new SecureRandom().nextLong());

    /**
     * A host's response to a read.
     *
     * @param chunks the received chunks, not yet verified against their ids
     * @param missing the chunks that the host does not have
     */
    record Got(List<StoredChunk> chunks, List<ChunkId> missing) {}

    /** Creates the client and its outbox, which uses the client to open streams. */
    ChunkClient(
            String self,
            ChunkPeers peers,
            ChunkInbox inbox,
            PeerBudgets budgets,
            OutboxMaker outboxMaker,
            long timeoutMs) {
        this.self = self;
        this.peers = peers;
        this.inbox = inbox;
        this.budgets = budgets;
        this.timeoutMs = timeoutMs;
        this.incoming = new TransferTimeouts(timeoutMs, System::nanoTime);
        this.outgoing = new TransferTimeouts(timeoutMs, System::nanoTime);
        this.outbox = outboxMaker.make(this::open);
    }

    /** Creates the outbox, given the function that opens a stream to a host. */
    interface OutboxMaker {
        ChunkOutbox make(Function<String, CompletableFuture<StreamSession>> handshake);
    }

    ChunkOutbox outbox() {
        return outbox;
    }

    /** Returns the timeouts for all chunks that this host receives. */
    TransferTimeouts incoming() {
        return incoming;
    }

    /** Sends the chunks that a host has requested. That counts as progress for the writes that queue behind them. */
    CompletableFuture<Void> respond(String host, long requestId, List<StoredChunk> chunks) {
        CompletableFuture<Void> sent = outbox.reply(host, requestId, chunks);
        var unused = outgoing.watch(host, sent.copy());
        return sent;
    }

    /** Delivers a response to its pending request, or drops it if there is none. */
    void onReply(Reply reply) {
        PendingRequest waiting = asked.get(reply.requestId());
        if (waiting != null) {
            waiting.take(reply);
        }
    }

    private CompletableFuture<StreamSession> open(String host) {
        long id = nextRequest.getAndIncrement();
        PendingRequest talk = send(host, 0, new OpenStream(self, id));
        return talk.last(StreamOpened.class).thenApply(StreamOpened::session).whenComplete((s, f) -> asked.remove(id));
    }

    /**
     * Requests up to {@link ChunkMessages#BATCH_CHUNKS} chunks. Concurrent requests are limited, to bound memory use.
     */
    CompletableFuture<Got> get(String host, long epoch, List<ChunkId> ids, boolean anywhere) {
        return gets.run(() -> getNow(host, epoch, ids, anywhere));
    }

    private CompletableFuture<Got> getNow(String host, long epoch, List<ChunkId> ids, boolean anywhere) {
        long id = nextRequest.getAndIncrement();
        IncomingChunks arrivals = inbox.expect(host, id, ids);
        PendingRequest talk = send(host, epoch, new GetChunks(self, id, epoch, ChunkMessages.pack(ids), anywhere));
        return talk.last(ChunksSent.class, incoming)
                .thenCompose(sent -> {
                    List<ChunkId> missing = ChunkMessages.unpack(sent.missing());
                    arrivals.without(missing);
                    return incoming.watch(host, arrivals.all()).thenApply(chunks -> new Got(chunks, missing));
                })
                .whenComplete((got, failure) -> {
                    asked.remove(id);
                    inbox.forget(host, id);
                });
    }

    /**
     * Offers up to {@link ChunkMessages#BATCH_CHUNKS} chunks and sends those that the host lacks. Completes when all
     * are on its disk.
     */
    CompletableFuture<Void> put(String host, long epoch, List<StoredChunk> chunks, boolean anywhere) {
        return offer(
                host,
                epoch,
                chunks.stream().map(StoredChunk::id).toList(),
                anywhere,
                false,
                lacking -> CompletableFuture.completedFuture(chunks.stream()
                        .filter(chunk -> lacking.contains(chunk.id()))
                        .toList()));
    }

    /** Like {@link #put}, but reads only the chunks that the host lacks. */
    CompletableFuture<Void> offer(
            String host,
            long epoch,
            List<ChunkId> offered,
            boolean anywhere,
            boolean verify,
            Function<Set<ChunkId>, CompletableFuture<List<StoredChunk>>> read) {
        long id = nextRequest.getAndIncrement();
        PutChunks request = new PutChunks(self, id, epoch, ChunkMessages.pack(offered), anywhere, verify);
        return budgets.inTurn(host, () -> sendWanted(host, request, read))
                .thenCompose(talk -> talk.last(ChunksStored.class, outgoing))
                .<Void>thenApply(stored -> null)
                .whenComplete((done, failure) -> asked.remove(id));
    }

    /** Completes once the chunks that the host lacks are queued for sending. */
    private CompletableFuture<PendingRequest> sendWanted(
            String host, PutChunks request, Function<Set<ChunkId>, CompletableFuture<List<StoredChunk>>> read) {
        PendingRequest talk = send(host, request.epoch(), request);
        return talk.first(ChunksWanted.class)
                .thenCompose(wanted -> read.apply(new HashSet<>(ChunkMessages.unpack(wanted.ids()))))
                .thenApply(toSend -> {
                    if (!toSend.isEmpty()) {
                        budgets.charge(host, toSend);
                        outbox.send(host, request.requestId(), toSend).exceptionally(failure -> {
                            talk.fail(Causes.of(failure));
                            return null;
                        });
                    }
                    return talk;
                });
    }

    private PendingRequest send(String host, long epoch, ChunkMessages.Request request) {
        PendingRequest talk = new PendingRequest(host, epoch, timeoutMs);
        asked.put(request.requestId(), talk);
        if (!peers.tell(host, request)) {
            talk.fail(new ChunkTransferException("host " + host + " is unknown"));
        }
        return talk;
    }
}
