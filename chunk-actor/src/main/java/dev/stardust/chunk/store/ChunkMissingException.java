package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;

/** Signals that a referenced chunk is not in the chunk store. */
public final class ChunkMissingException extends IOException {
    private static final long serialVersionUID = 1L;

    public ChunkMissingException(ChunkId id) {
        super("chunk " + id + " is missing");
    }
}
