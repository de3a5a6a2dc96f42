package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.util.Collection;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** A tier below the hosts' own stores, such as a bucket. Implementations are thread safe. */
public interface RemoteTier {
    /**
     * The state of a remote tier as one host sees it.
     *
     * @param location the tier's URL, without credentials
     * @param queuedBytes the stored bytes that this host has yet to upload
     * @param problem why the tier is unavailable or degraded; empty if it is healthy
     */
    record Status(String location, long chunks, long storedBytes, long queuedBytes, String problem) {}

    /**
     * Loads those of the chunks that this tier has into the host's store, verified, without blocking. The stage fails
     * if the tier is unavailable, in which case a later attempt may succeed.
     */
    CompletableFuture<Void> bring(Collection<ChunkId> ids);

    /**
     * Returns those of the chunks that the host may delete: the tier has a verified copy, and keeps it as long as the
     * chunk is referenced. The result is valid while the caller holds a {@link WriterLease}. Blocks.
     */
    Set<ChunkId> evictable(Collection<ChunkId> ids) throws IOException;

    /** Returns whether the tier is configured or may hold chunks. Does not block. */
    default boolean isInUse() {
        return true;
    }

    /** Does not block. */
    Status status();
}
