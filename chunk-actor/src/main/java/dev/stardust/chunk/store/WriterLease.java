package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * A lease that protects an import's chunks from garbage collection. Chunks that the writer stores, or finds already
 * stored, are kept until the lease is closed. By then a root, such as an image, must reference them. Garbage collection
 * waits for older leases, so close a lease promptly. Thread safe.
 */
public final class WriterLease implements ChunkSink, AutoCloseable {
    private final ChunkStore store;
    private final Runnable end;
    private boolean ended;

    WriterLease(ChunkStore store, Runnable end) {
        this.store = store;
        this.end = end;
    }

    @Override
    public int put(ChunkId id, ByteBuffer raw) throws IOException {
        return store.put(id, raw);
    }

    @Override
    public void sync() throws IOException {
        store.sync();
    }

    /** Releases the lease. Chunks that no root references become garbage. */
    @Override
    public synchronized void close() {
        if (!ended) {
            ended = true;
            end.run();
        }
    }
}
