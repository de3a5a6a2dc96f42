package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** Collects the chunks that one host sends for one request. */
final class IncomingChunks {
    private final Set<ChunkId> awaited;
    private final List<StoredChunk> arrived = new ArrayList<>();
    private final CompletableFuture<List<StoredChunk>> all = new CompletableFuture<>();

    IncomingChunks(Collection<ChunkId> ids) {
        this.awaited = new HashSet<>(ids);
    }

    /** Returns a future that completes when all expected chunks have arrived. */
    CompletableFuture<List<StoredChunk>> all() {
        return all;
    }

    /** Accepts a chunk. Unexpected chunks and duplicates are ignored. */
    synchronized void take(StoredChunk chunk) {
        if (awaited.remove(chunk.id())) {
            arrived.add(chunk);
            completeIfAll();
        }
    }

    /** Stops expecting these chunks. */
    synchronized void without(Collection<ChunkId> missing) {
        missing.forEach(awaited::remove);
        completeIfAll();
    }

    private void completeIfAll() {
        if (awaited.isEmpty()) {
            all.complete(List.copyOf(arrived));
        }
    }
}
