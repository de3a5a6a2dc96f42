package dev.stardust.chunk.tier.memory;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.locks.ReentrantReadWriteLock;

/**
 * A worker's access to the {@link MemoryTier}, which also finds the new cache of a restarted node. Thread safe.
 */
public final class MemoryTierReader implements AutoCloseable {

    /** Guests must never see the bytes of a copy that raced with an eviction. */
    private static final ThreadLocal<NativeBuffer> STAGING =
            ThreadLocal.withInitial(() -> new NativeBuffer(FastCdc.MAX_CHUNK_BYTES));

    private final Path directory;
    private final ReentrantReadWriteLock mapping = new ReentrantReadWriteLock();
    private CacheFile cache;
    private volatile long retryAtNs = System.nanoTime();

    /** @param directory need not exist; null for no cache */
    public MemoryTierReader(Path directory) {
        this.directory = directory;
    }

    /** Copies a part of a chunk, and returns whether it was in memory. */
    public boolean copy(ChunkId id, int from, long address, int length) {
        if (directory != null && System.nanoTime() - retryAtNs >= 0) {
            refresh();
        }
        mapping.readLock().lock();
        try {
            if (cache == null || !cache.copy(id, from, STAGING.get().address(), length)) {
                return false;
            }
        } finally {
            mapping.readLock().unlock();
        }
        NativeBuffer.copy(STAGING.get().address(), address, length);
        return true;
    }

    /** Maps the node's current cache, if it has one. */
    public void refresh() {
        mapping.writeLock().lock();
        try {
            retryAtNs = System.nanoTime() + RetryPolicy.STEADY.delay().toNanos();
            if (directory != null && (cache == null || cache.isAbandoned())) {
                close();
                try (NativeFile file = NativeFile.openRead(directory.resolve(CacheFile.NAME))) {
                    cache = new CacheFile(file, false);
                }
            }
        } catch (IOException none) {
            // The node creates the cache with its first chunk. Until then, all reads miss.
        } finally {
            mapping.writeLock().unlock();
        }
    }

    @Override
    public void close() {
        mapping.writeLock().lock();
        try {
            if (cache != null) {
                cache.close();
                cache = null;
            }
        } finally {
            mapping.writeLock().unlock();
        }
    }
}
