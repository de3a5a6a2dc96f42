package dev.stardust.chunk.distribution;

import dev.stardust.cluster.protocol.Daemons;
import java.io.IOException;
import java.util.Arrays;
import java.util.Collection;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;

/** Runs blocking transfers on several threads. */
final class Parallel {
    private static final int THREADS = 8;
    /** Threads are reused, because each has its own codec buffers. */
    private static final Executor TRANSFERS = Executors.newCachedThreadPool(Daemons.named("image-transfer"));

    private Parallel() {}

    interface Action<T> {
        void run(T item) throws IOException;
    }

    /**
     * Starts the items in order, and starts no more after a failure. The threads are never interrupted, because they
     * write to the chunk store.
     */
    static <T> void forEach(Collection<T> items, Action<T> action) throws IOException {
        if (items.size() == 1) {
            action.run(items.iterator().next());
            return;
        }
        Queue<T> queue = new ConcurrentLinkedQueue<>(items);
        Runnable lane = () -> {
            try {
                for (T item = queue.poll(); item != null; item = queue.poll()) {
                    action.run(item);
                }
            } catch (IOException e) {
                throw new CompletionException(e);
            } finally {
                queue.clear();
            }
        };
        CompletableFuture<?>[] lanes = new CompletableFuture<?>[Math.min(THREADS, items.size())];
        Arrays.setAll(lanes, i -> CompletableFuture.runAsync(lane, TRANSFERS));
        try {
            CompletableFuture.allOf(lanes).join();
        } catch (CompletionException e) {
            if (e.getCause() instanceof IOException failure) {
                throw failure;
            }
            throw e.getCause() instanceof RuntimeException failure ? failure : e;
        }
    }
}
