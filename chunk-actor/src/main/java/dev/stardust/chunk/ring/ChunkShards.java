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
import dev.stardust.chunk.ring.ChunkMessages.Request;
import dev.stardust.chunk.ring.ChunkMessages.RequestFailed;
import dev.stardust.chunk.ring.ChunkMessages.StreamOpened;
import dev.stardust.chunk.ring.ChunkMessages.WrongEpoch;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.ring.HashRing;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.DispatcherSelector;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;

/**
 * The actor that serves a host's chunk store to other hosts. It has one {@link ChunkShard} child per shard that the
 * host owns in the current hash ring, and one more for chunks of all other shards. It splits incoming requests by shard
 * and combines the results. It also forwards the responses to this host's own requests to the {@link ChunkClient}.
 */
public final class ChunkShards extends AbstractBehavior<ChunkShards.Command> {
    /** Name of the actor, right below the guardian: other hosts find it as {@code /user/chunks}. */
    public static final String NAME = "chunks";

    /** A get of at most this many chunks is outside the bandwidth budget, because a guest is probably waiting for it. */
    private static final int DEMAND_CHUNKS = 8;

    /** The actor's messages: {@link ChunkMessages} from other hosts, and internal ones. */
    public sealed interface Command permits ChunkMessages, RingChanged, ShardResponded, Arrived, Supplied, Afforded {}

    private record Supplied(GetChunks request) implements Command {}

    /** @param paid false if the wait for the bandwidth budget took too long */
    private record Afforded(GetChunks request, boolean paid) implements Command {}

    private record RingChanged(HashRing ring) implements Command {}

    private record ShardResponded(ChunkShard.Response answer) implements Command {}

    private record Arrived(PutChunks request, List<StoredChunk> chunks) implements Command {}

    private final ChunkNode node;
    private final ActorRef<ChunkShard.Response> answers;
    private final Map<Integer, ActorRef<ChunkShard.Command>> owned = new HashMap<>();
    private final ActorRef<ChunkShard.Command> others;
    private final Map<Long, ShardResults> gathers = new HashMap<>();
    private final KvStore.Watch ringWatch;
    private long nextGather;
    private long epoch;

    private ChunkShards(ActorContext<Command> context, ChunkNode node) {
        super(context);
        this.node = node;
        this.answers = context.messageAdapter(ChunkShard.Response.class, ShardResponded::new);
        this.others = spawnShard("others");
        ActorRef<Command> self = context.getSelf();
        this.ringWatch = node.ring().onChange(ring -> self.tell(new RingChanged(ring)));
    }

    static Behavior<Command> create(ChunkNode node) {
        return Behaviors.setup(context -> new ChunkShards(context, node));
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Reply.class, this::onReply)
                .onMessage(OpenStream.class, this::onOpenStream)
                .onMessage(GetChunks.class, this::onGetChunks)
                .onMessage(Supplied.class, m -> readWithinBudget(m.request()))
                .onMessage(Afforded.class, this::onAfforded)
                .onMessage(PutChunks.class, this::onPutChunks)
                .onMessage(Arrived.class, this::onArrived)
                .onMessage(ShardResponded.class, this::onShardAnswered)
                .onMessage(RingChanged.class, this::onRingChanged)
                .onSignal(PostStop.class, this::onPostStop)
                .build();
    }

    private ActorRef<ChunkShard.Command> spawnShard(String name) {
        return getContext().spawn(ChunkShard.create(node.store(), epoch), name, DispatcherSelector.blocking());
    }

    private Behavior<Command> onRingChanged(RingChanged message) {
        HashRing ring = message.ring();
        epoch = ring.epoch();
        Set<Integer> mine = new HashSet<>(ring.shardsOf(node.host()));
        Set<Integer> lost = new HashSet<>(owned.keySet());
        lost.removeAll(mine);
        for (int shard : lost) {
            getContext().stop(owned.remove(shard));
        }
        owned.values().forEach(shard -> shard.tell(new ChunkShard.NewEpoch(epoch)));
        others.tell(new ChunkShard.NewEpoch(epoch));
        for (int shard : mine) {
            owned.computeIfAbsent(shard, number -> spawnShard("shard-" + number + "-" + epoch));
        }
        return this;
    }

    private Behavior<Command> onReply(Reply reply) {
        node.client().onReply(reply);
        return this;
    }

    private Behavior<Command> onOpenStream(OpenStream request) {
        CompletableFuture.supplyAsync(() -> node.inbox().open(request.from()), node.blocking())
                .thenAccept(session -> reply(request, new StreamOpened(request.requestId(), session)))
                .exceptionally(failure -> fail(request, failure));
        return this;
    }

    private Behavior<Command> onGetChunks(GetChunks request) {
        if (!node.isSupplied()) {
            return readWithinBudget(request);
        }
        getContext()
                .pipeToSelf(
                        CompletableFuture.completedStage(request.ids())
                                .thenApply(ChunkMessages::unpack)
                                .thenCompose(node::supplied),
                        (done, malformed) -> new Supplied(request));
        return this;
    }

    private static boolean isBulk(GetChunks request) {
        return request.ids().length > DEMAND_CHUNKS * ChunkId.BYTES;
    }

    private Behavior<Command> readWithinBudget(GetChunks request) {
        CompletableFuture<Void> paid = node.budgets().paid(request.from());
        if (!isBulk(request) || paid.isDone()) {
            return read(request);
        }
        // The requester retries after "busy", but gives up on a host that does not respond in time.
        getContext()
                .pipeToSelf(
                        paid.orTimeout(node.timeoutMs() / 2, TimeUnit.MILLISECONDS),
                        (done, late) -> new Afforded(request, late == null));
        return this;
    }

    private Behavior<Command> onAfforded(Afforded message) {
        GetChunks request = message.request();
        if (message.paid()) {
            return read(request);
        }
        reply(request, new RequestFailed(request.requestId(), "its bandwidth budget is used up", true));
        return this;
    }

    private Behavior<Command> read(GetChunks request) {
        if (node.client().outbox().pendingReplies(request.from()) >= ChunkNode.MAX_REPLIES) {
            reply(request, new RequestFailed(request.requestId(), "too many chunks are queued for sending", true));
            return this;
        }
        toShards(
                new Task<>(
                        request,
                        request.epoch(),
                        request.anywhere(),
                        () -> ChunkMessages.unpack(request.ids()),
                        Function.identity(),
                        (key, ids) -> new ChunkShard.Read(key, request.epoch(), ids, answers)),
                found -> send(request, found.chunks(), found.lacking()));
        return this;
    }

    private void send(GetChunks request, List<StoredChunk> chunks, List<ChunkId> missing) {
        if (isBulk(request)) {
            node.budgets().charge(request.from(), chunks);
        }
        CompletableFuture<Void> sending = chunks.isEmpty()
                ? CompletableFuture.completedFuture(null)
                : node.client().respond(request.from(), request.requestId(), chunks);
        sending.thenRun(() -> reply(request, new ChunksSent(request.requestId(), ChunkMessages.pack(missing))))
                .exceptionally(failure -> fail(request, failure));
    }

    private Behavior<Command> onPutChunks(PutChunks request) {
        if (node.inbox().requests() >= ChunkNode.MAX_REQUESTS) {
            reply(
                    request,
                    new RequestFailed(request.requestId(), "too many incoming chunk transfers are in progress", true));
            return this;
        }
        toShards(
                new Task<>(
                        request,
                        request.epoch(),
                        request.anywhere(),
                        () -> ChunkMessages.unpack(request.ids()),
                        Function.identity(),
                        (key, ids) -> new ChunkShard.FindLacking(key, request.epoch(), ids, request.verify(), answers)),
                found -> await(request, found.lacking()));
        return this;
    }

    private void await(PutChunks request, List<ChunkId> wanted) {
        ActorRef<Command> self = getContext().getSelf();
        IncomingChunks arrivals = node.inbox().expect(request.from(), request.requestId(), wanted);
        node.client()
                .incoming()
                .watch(request.from(), arrivals.all())
                .whenComplete((chunks, failure) -> node.inbox().forget(request.from(), request.requestId()))
                .thenAccept(chunks -> self.tell(new Arrived(request, chunks)))
                .exceptionally(failure -> fail(request, failure));
        reply(request, new ChunksWanted(request.requestId(), ChunkMessages.pack(wanted)));
        arrivals.without(List.of());
    }

    private Behavior<Command> onArrived(Arrived message) {
        PutChunks request = message.request();
        boolean misplaced =
                message.chunks().stream().anyMatch(chunk -> !owned.containsKey(ChunkNode.shardOf(chunk.id())));
        toShards(
                new Task<>(
                        request,
                        request.epoch(),
                        request.anywhere(),
                        message::chunks,
                        StoredChunk::id,
                        (key, chunks) -> new ChunkShard.Write(key, request.epoch(), chunks, answers)),
                written -> CompletableFuture.runAsync(this::sync, node.blocking())
                        .thenRun(() -> {
                            if (misplaced) {
                                node.noteMisplaced();
                            }
                            reply(request, new ChunksStored(request.requestId()));
                        })
                        .exceptionally(failure -> fail(request, failure)));
        return this;
    }

    private void sync() {
        try {
            node.store().sync();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Behavior<Command> onShardAnswered(ShardResponded message) {
        long key = message.answer().key();
        ShardResults gather = gathers.get(key);
        if (gather != null && gather.add(message.answer())) {
            gathers.remove(key);
        }
        return this;
    }

    private Behavior<Command> onPostStop(PostStop signal) {
        ringWatch.close();
        return this;
    }

    /**
     * The work that a request needs from the shards.
     *
     * @param items evaluated lazily, so that a malformed request gets an error response
     */
    private record Task<T>(
            Request request,
            long epoch,
            boolean anywhere,
            Supplier<List<T>> items,
            Function<T, ChunkId> id,
            Maker<T> maker) {}

    private interface Maker<T> {
        ChunkShard.Operation make(long key, List<T> part);
    }

    private <T> void toShards(Task<T> task, Consumer<ShardResults> then) {
        try {
            Map<ActorRef<ChunkShard.Command>, List<T>> parts = parts(task);
            long key = nextGather++;
            ShardResults gather = new ShardResults(parts.size(), done -> conclude(task.request(), done, then));
            if (parts.isEmpty()) {
                conclude(task.request(), gather, then);
                return;
            }
            gathers.put(key, gather);
            parts.forEach((shard, part) -> shard.tell(task.maker().make(key, part)));
        } catch (RuntimeException e) {
            fail(task.request(), e);
        }
    }

    private <T> Map<ActorRef<ChunkShard.Command>, List<T>> parts(Task<T> task) {
        Map<ActorRef<ChunkShard.Command>, List<T>> parts = new HashMap<>();
        for (T item : task.items().get()) {
            int shard = ChunkNode.shardOf(task.id().apply(item));
            ActorRef<ChunkShard.Command> owner = owned.get(shard);
            if (owner == null) {
                if (task.epoch() == epoch && !task.anywhere()) {
                    throw new ChunkTransferException("host " + node.host() + " does not own shard " + shard);
                }
                owner = others;
            }
            parts.computeIfAbsent(owner, key -> new ArrayList<>()).add(item);
        }
        return parts;
    }

    private void conclude(Request request, ShardResults done, Consumer<ShardResults> then) {
        if (done.currentEpoch() != 0) {
            reply(request, new WrongEpoch(request.requestId(), done.currentEpoch()));
        } else if (!done.failure().isEmpty()) {
            reply(request, new RequestFailed(request.requestId(), done.failure(), false));
        } else {
            then.accept(done);
        }
    }

    private void reply(Request request, Reply reply) {
        node.peers().tell(request.from(), reply);
    }

    private Void fail(Request request, Throwable failure) {
        reply(request, new RequestFailed(request.requestId(), Causes.text(failure), false));
        return null;
    }
}
