package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The actor for this host's replica of one shard of the chunk store. Other hosts' puts and gets for the shard pass
 * through it, and it rejects those with another hash ring epoch. Its handlers do disk I/O, so it must run on a blocking
 * dispatcher.
 */
final class ChunkShard extends AbstractBehavior<ChunkShard.Command> {
    sealed interface Command permits Operation, NewEpoch {}

    private static final Logger LOG = LoggerFactory.getLogger(ChunkShard.class);

    /** A put or get of this shard's chunks. The {@link Response} echoes {@code key}. */
    sealed interface Operation extends Command {
        long key();

        long epoch();

        ActorRef<Response> replyTo();
    }

    /** Reads chunks. */
    record Read(long key, long epoch, List<ChunkId> ids, ActorRef<Response> replyTo) implements Operation {}

    /** Finds out which of the chunks this host lacks. With {@code verify}, it also lacks the damaged ones. */
    record FindLacking(long key, long epoch, List<ChunkId> ids, boolean verify, ActorRef<Response> replyTo)
            implements Operation {}

    /** Verifies chunks against their ids and writes them. They are durable after the store's next sync. */
    record Write(long key, long epoch, List<StoredChunk> chunks, ActorRef<Response> replyTo) implements Operation {}

    /** The ring changed and this host still owns the shard. */
    record NewEpoch(long epoch) implements Command {}

    /** The result of an operation. */
    sealed interface Response {
        long key();
    }

    /** The operation succeeded. */
    record Done(long key, List<StoredChunk> chunks, List<ChunkId> lacking) implements Response {}

    /** The operation's epoch is not the current one. */
    record Refused(long key, long current) implements Response {}

    /** The store failed. */
    record Failed(long key, String reason) implements Response {}

    private final ChunkStore store;
    private long epoch;

    private ChunkShard(ActorContext<Command> context, ChunkStore store, long epoch) {
        super(context);
        this.store = store;
        this.epoch = epoch;
    }

    static Behavior<Command> create(ChunkStore store, long epoch) {
        return Behaviors.setup(context -> new ChunkShard(context, store, epoch));
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(NewEpoch.class, this::onNewEpoch)
                .onMessage(Operation.class, this::onOperation)
                .build();
    }

    private Behavior<Command> onNewEpoch(NewEpoch message) {
        epoch = message.epoch();
        return this;
    }

    private Behavior<Command> onOperation(Operation operation) {
        operation.replyTo().tell(operation.epoch() == epoch ? serve(operation) : new Refused(operation.key(), epoch));
        return this;
    }

    private Response serve(Operation operation) {
        try {
            if (operation instanceof Read read) {
                return read(read);
            }
            if (operation instanceof FindLacking find) {
                return findLacking(find);
            }
            Write write = (Write) operation;
            for (StoredChunk chunk : write.chunks()) {
                store.put(chunk);
            }
            return new Done(write.key(), List.of(), List.of());
        } catch (IOException | RuntimeException e) {
            return new Failed(operation.key(), Causes.text(e));
        }
    }

    private Done findLacking(FindLacking find) throws IOException {
        List<ChunkId> lacking = new ArrayList<>();
        for (ChunkId id : find.ids()) {
            if (!store.has(id) || (find.verify() && !isIntact(id))) {
                lacking.add(id);
            }
        }
        return new Done(find.key(), List.of(), lacking);
    }

    private boolean isIntact(ChunkId id) throws IOException {
        try {
            return store.get(id).isPresent();
        } catch (CorruptChunkException e) {
            return false;
        }
    }

    /** Returns a chunk in its stored form, or empty if it is missing or unreadable. */
    static Optional<StoredChunk> readable(ChunkStore store, ChunkId id) {
        try {
            return store.getStored(id);
        } catch (IOException e) {
            LOG.warn("cannot read a chunk that another host needs: {}", e.getMessage());
            return Optional.empty();
        }
    }

    private Done read(Read read) {
        List<StoredChunk> chunks = new ArrayList<>();
        List<ChunkId> lacking = new ArrayList<>();
        for (ChunkId id : read.ids()) {
            readable(store, id).ifPresentOrElse(chunks::add, () -> lacking.add(id));
        }
        return new Done(read.key(), chunks, lacking);
    }
}
