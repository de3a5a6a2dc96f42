package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import java.util.Collection;
import java.util.concurrent.CompletableFuture;

/** Chunks that are on their way into the ring through this host, and come out of turn when somebody asks for them. For any thread. */
@FunctionalInterface
public interface Supply {
    /** Puts those of these that it has into this host's store. Never blocks. */
    CompletableFuture<Void> hurry(Collection<ChunkId> ids);
}
