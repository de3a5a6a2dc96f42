package dev.stardust.chunk.volume;

import dev.stardust.cluster.background.Background;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Loads the chunks in front of a sequential reader on another thread. Decompressing and verifying a chunk takes longer
 * than the rest of a read, and can then overlap with the guest's own work. Thread safe.
 */
final class ReadAhead {
    /** How far a reader must have come, which also bounds the work that is wasted when it stops. */
    static final int WINDOW_BYTES = 1 << 20;

    private static final int WINDOW_EXTENTS = ChunkCache.SLOTS / 2;

    /** Each thread has its own buffers, and a worker has little direct memory. */
    private static final int MAX_THREADS = 8;

    /** All disks of a process share these threads. A reader loads the chunks that they have not reached. */
    static final Executor THREADS = Background.shared()
            .lane(
                    "read-ahead",
                    Math.max(1, Math.min(MAX_THREADS, Runtime.getRuntime().availableProcessors() / 2)));

    private final Extents extents;
    private final ChunkCache cache;
    private final ChunkCache.Loader loader;
    private final Executor threads;
    private final AtomicBoolean submitted = new AtomicBoolean();
    private long position;
    private long sequentialBytes;
    private long loads;
    private int firstUnqueued;

    /** @param loader must be thread safe */
    ReadAhead(Extents extents, ChunkCache cache, ChunkCache.Loader loader, Executor threads) {
        this.extents = extents;
        this.cache = cache;
        this.loader = loader;
        this.threads = threads;
    }

    /** Records a completed read. */
    synchronized void onRead(long offset, int length) {
        // The parts of a large request may arrive in any order.
        boolean sequential = Math.abs(offset - position) <= WINDOW_BYTES;
        // A reader that the memory tier or the cache serves needs no help.
        boolean loaded = cache.loads() != loads;
        loads = cache.loads();
        if (!sequential) {
            position = offset + length;
            sequentialBytes = length;
            firstUnqueued = 0;
            return;
        }
        position = Math.max(position, offset + length);
        sequentialBytes += length;
        if (loaded && sequentialBytes >= WINDOW_BYTES) {
            queue(extents.firstEndingAfter(position));
        }
    }

    private void queue(int next) {
        if (firstUnqueued - next > WINDOW_EXTENTS / 2) {
            return; // Waking a thread for each chunk would cost more than it saves.
        }
        int end = Math.min(extents.count(), next + WINDOW_EXTENTS);
        int i = Math.max(next, firstUnqueued);
        for (; i < end && extents.offset(i) < position + WINDOW_BYTES; i++) {
            if (extents.isHere(i)) {
                cache.queue(i, loader);
            }
        }
        boolean added = i > Math.max(next, firstUnqueued);
        firstUnqueued = i;
        if (added && submitted.compareAndSet(false, true)) {
            threads.execute(this::load);
        }
    }

    /** Stops after one window, so that other disks get their turn. */
    private void load() {
        submitted.set(false);
        for (int i = 0; i < WINDOW_EXTENTS && cache.loadQueued(); i++) {}
    }
}
