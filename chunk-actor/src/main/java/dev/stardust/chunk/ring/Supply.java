package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import java.util.Collection;
import java.util.concurrent.CompletableFuture;

/**
 * A source of chunks that this host is still importing. A chunk that a reader needs is loaded ahead of the import's
 * normal order. Implementations are thread safe.
 */
@FunctionalInterface
public interface Supply {
    /** Loads those of the chunks that this source has into this host's store. Does not block. */
    CompletableFuture<Void> hurry(Collection<ChunkId> ids);
}
