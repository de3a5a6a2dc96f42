package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;

/** Reads chunks directly into native memory. Implementations are thread safe. */
@FunctionalInterface
public interface ChunkReader {
    /**
     * Writes a chunk's uncompressed bytes to {@code address}, verified against its id.
     *
     * @param rawLength the chunk's length; {@code address} must have space for it
     * @throws ChunkMissingException if the chunk is missing
     * @throws dev.stardust.chunk.chunk.CorruptChunkException if it is damaged or has another length
     */
    void read(ChunkId id, int rawLength, long address) throws IOException;
}
