package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.WireTypes;
import dev.stardust.cluster.stream.StreamSession;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;

/**
 * The control messages with which two hosts transfer chunks. The chunk data itself travels over streams. A request
 * names the requesting host, and the response goes to that host's {@link ChunkShards} actor with the same request id.
 */
public sealed interface ChunkMessages extends ClusterMessage, ChunkShards.Command {
    /** The limit of chunks per request, which is 4 MiB with the largest chunks. */
    int BATCH_CHUNKS = 64;

    /** Returns the request id, which the requesting host chooses and which is unique on that host. */
    long requestId();

    /** A request from another host. */
    sealed interface Request extends ChunkMessages {
        String from();
    }

    /** A response to a request. */
    sealed interface Reply extends ChunkMessages {}

    /** Asks a host to open the receiving end of a chunk stream, replacing the sender's previous stream. */
    record OpenStream(String from, long requestId) implements Request {}

    /** The response to {@link OpenStream}. */
    record StreamOpened(long requestId, StreamSession session) implements Reply {}

    /**
     * Asks a host to send chunks over its stream to the requesting host.
     *
     * @param epoch the epoch of the hash ring by which the host was chosen
     * @param ids see {@link #pack}
     * @param anywhere whether the host should also serve chunks of shards that it does not own
     */
    record GetChunks(String from, long requestId, long epoch, byte[] ids, boolean anywhere) implements Request {}

    /** The response to {@link GetChunks}: all requested chunks except {@code missing} have been sent. */
    record ChunksSent(long requestId, byte[] missing) implements Reply {}

    /**
     * Asks a host to store chunks.
     *
     * @param anywhere whether the host should also accept chunks of shards that it does not own, as a substitute
     *     for an owner
     * @param verify whether the host must read the chunks that it has, and replace damaged ones
     */
    record PutChunks(String from, long requestId, long epoch, byte[] ids, boolean anywhere, boolean verify)
            implements Request {}

    /** The first response to {@link PutChunks}: the chunks that the host lacks and now expects on the stream. */
    record ChunksWanted(long requestId, byte[] ids) implements Reply {}

    /** The final response to {@link PutChunks}: all offered chunks are on disk. */
    record ChunksStored(long requestId) implements Reply {}

    /** Rejects a request whose hash ring epoch differs from the host's current one. */
    record WrongEpoch(long requestId, long current) implements Reply {}

    /**
     * Reports that a chunk request failed.
     *
     * @param busy whether the host is only overloaded, so that the request should be retried
     */
    record RequestFailed(long requestId, String reason, boolean busy) implements Reply {}

    /** Registers these message types for serialization. */
    static WireTypes register(WireTypes types) {
        return types.register("chunk.open-stream", 1, OpenStream.class)
                .register("chunk.stream-opened", 1, StreamOpened.class)
                .register("chunk.get", 1, GetChunks.class)
                .register("chunk.sent", 1, ChunksSent.class)
                .register("chunk.put", 1, PutChunks.class)
                .register("chunk.wanted", 1, ChunksWanted.class)
                .register("chunk.stored", 1, ChunksStored.class)
                .register("chunk.wrong-epoch", 1, WrongEpoch.class)
                .register("chunk.failed", 1, RequestFailed.class);
    }

    /** Concatenates ids, 32 bytes each. */
    static byte[] pack(Collection<ChunkId> ids) {
        ByteBuffer packed = ByteBuffer.allocate(ids.size() * ChunkId.BYTES);
        int at = 0;
        for (ChunkId id : ids) {
            id.put(packed, at);
            at += ChunkId.BYTES;
        }
        return packed.array();
    }

    /**
     * Decodes the result of {@link #pack}.
     *
     * @throws IllegalArgumentException if an id is incomplete, or there are more than {@link #BATCH_CHUNKS}
     */
    static List<ChunkId> unpack(byte[] packed) {
        if (packed == null || packed.length % ChunkId.BYTES != 0 || packed.length > BATCH_CHUNKS * ChunkId.BYTES) {
            throw new IllegalArgumentException("a chunk request must hold up to " + BATCH_CHUNKS + " ids of "
                    + ChunkId.BYTES + " bytes each, but holds " + (packed == null ? "none" : packed.length + " bytes"));
        }
        ByteBuffer buffer = ByteBuffer.wrap(packed);
        List<ChunkId> ids = new ArrayList<>();
        for (int at = 0; at < packed.length; at += ChunkId.BYTES) {
            ids.add(ChunkId.get(buffer, at));
        }
        return ids;
    }
}
