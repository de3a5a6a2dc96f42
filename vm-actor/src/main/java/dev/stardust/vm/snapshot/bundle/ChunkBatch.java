package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.store.ChunkSource;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;

/**
 * The wire format with which a client fetches chunks from a node, for example to pack a bundle. The request is a list
 * of 32-byte ids. The response has each chunk in order, as a big-endian u32 length followed by the bytes.
 */
public final class ChunkBatch {
    /** The maximum number of chunks per request, at most 4 MiB. */
    public static final int MOST = 64;

    private ChunkBatch() {}

    /** Sends a request to a node. */
    @FunctionalInterface
    public interface Node {
        byte[] answer(byte[] ids) throws IOException;
    }

    /** Parses a request. */
    public static List<ChunkId> asked(byte[] ids) throws BundleException {
        if (ids.length == 0 || ids.length % ChunkId.BYTES != 0 || ids.length > MOST * ChunkId.BYTES) {
            throw new BundleException("a request must contain 1 to " + MOST + " chunk ids of 32 bytes each, but it has "
                    + ids.length + " bytes");
        }
        List<ChunkId> all = new ArrayList<>();
        for (int at = 0; at < ids.length; at += ChunkId.BYTES) {
            all.add(ChunkId.get(ByteBuffer.wrap(ids), at));
        }
        return all;
    }

    /** Builds the response. */
    public static byte[] answer(List<ChunkId> ids, ChunkSource source) throws IOException {
        List<byte[]> chunks = new ArrayList<>();
        for (ChunkId id : ids) {
            chunks.add(source.fetch(id));
        }
        ByteBuffer response = ByteBuffer.allocate(
                chunks.stream().mapToInt(chunk -> Integer.BYTES + chunk.length).sum());
        chunks.forEach(chunk -> response.putInt(chunk.length).put(chunk));
        return response.array();
    }

    /** Fetches chunks and verifies each against its id. */
    public static List<byte[]> ask(Node node, Collection<ChunkId> ids) throws IOException {
        ByteBuffer question = ByteBuffer.allocate(ids.size() * ChunkId.BYTES);
        ids.forEach(id -> question.put(id.toBytes()));
        ByteBuffer answer = ByteBuffer.wrap(node.answer(question.array()));
        List<byte[]> chunks = new ArrayList<>();
        for (ChunkId id : ids) {
            int length = answer.remaining() < 4 ? -1 : answer.getInt();
            if (length < 0 || length > answer.remaining()) {
                throw new CorruptChunkException("the node's response was truncated before chunk " + id + ": try again");
            }
            int at = answer.position();
            byte[] chunk = Arrays.copyOfRange(answer.array(), at, at + length);
            answer.position(at + length);
            if (!Blake3.hash(chunk).equals(id)) {
                throw new CorruptChunkException("chunk " + id + " from the node is damaged: try again");
            }
            chunks.add(chunk);
        }
        return chunks;
    }
}
