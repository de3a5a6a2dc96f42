package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import java.io.IOException;
import java.nio.ByteBuffer;

/** A destination for chunks: a local chunk store, or the cluster's distributed one. Implementations are thread safe. */
public interface ChunkSink {
    /**
     * Stores a chunk unless it is already stored. It is durable only after {@link #sync()}.
     *
     * @param id the BLAKE3 hash of the bytes, computed by the caller
     * @param raw the remaining bytes, 1..65536; the buffer is neither retained nor modified, and a direct buffer
     *     saves a copy
     * @return the bytes that the store grew by, or 0 if the chunk was already stored
     */
    int put(ChunkId id, ByteBuffer raw) throws IOException;

    /** Notes that the caller needs no {@link #put} for a chunk of this length, because it is stored already. */
    default void skip(int bytes) throws IOException {}

    /**
     * Like {@link #put}, for an untrusted chunk in its stored form, which a store need not compress again.
     *
     * @throws CorruptChunkException if its bytes do not hash to its id, also if that id is already stored
     */
    default void putVerified(StoredChunk chunk) throws IOException {
        put(chunk.id(), ByteBuffer.wrap(ChunkCodec.decode(chunk)));
    }

    /** Returns once every chunk put before, by whatever thread, is on stable storage. */
    void sync() throws IOException;
}
