package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.util.Collection;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;

/**
 * A storage tier for chunks: this host's store, the cluster's distributed store, or a more remote source. Every chunk
 * that it returns is verified against its id. Implementations are thread safe.
 */
public interface ChunkTier extends ChunkSource, ChunkSink, ChunkReader {
    /** Returns whether the chunk is available without fetching. If so, a running garbage collection will keep it. */
    boolean has(ChunkId id) throws IOException;

    /** Like {@link #has}, but may trust an index, and so count a damaged chunk. */
    default boolean seemsToHave(ChunkId id) throws IOException {
        return has(id);
    }

    /**
     * Fetches chunks into this tier without blocking. The stage completes when all are present. On failure, its message
     * is meant for the user, and the chunks fetched so far are kept.
     */
    CompletionStage<?> bring(Collection<ChunkId> ids);

    /** Like {@link #bring}, but blocks. */
    default void await(Collection<ChunkId> ids) throws IOException {
        try {
            bring(ids).toCompletableFuture().join();
        } catch (CompletionException e) {
            throw new IOException(Causes.text(e), Causes.of(e));
        }
    }

    @Override
    default void read(ChunkId id, int rawLength, long address) throws IOException {
        byte[] raw = fetch(id);
        if (raw.length != rawLength) {
            throw new CorruptChunkException("chunk " + id + " has " + raw.length + " bytes, not " + rawLength);
        }
        NativeBuffer.copy(raw, 0, address, rawLength);
    }

    /**
     * Protects a chunk on this host from garbage collection, even if no root references it. Pins are counted. Returns
     * whether the chunk is present.
     */
    boolean pin(ChunkId id) throws IOException;

    /** Releases one {@link #pin}. */
    void unpin(ChunkId id);
}
