package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;

/** A source of chunks: a local chunk store, or the cluster's distributed one. */
@FunctionalInterface
public interface ChunkSource {
    /**
     * Returns a chunk's uncompressed bytes, verified against its id.
     *
     * @throws ChunkMissingException if the chunk cannot be found
     */
    byte[] fetch(ChunkId id) throws IOException;
}
