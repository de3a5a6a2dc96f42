package dev.stardust.chunk.ring;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * A semaphore for asynchronous tasks: limits how many run at once, and queues the others without blocking a thread.
 * Thread safe.
 */
public final class AsyncPermits {
    private final Queue<CompletableFuture<Void>> queue = new ArrayDeque<>();
    private int free;

    public AsyncPermits(int permits) {
        free = permits;
    }

    /** Starts the task once a permit is free, and releases the permit when the task's stage completes. */
    public <T> CompletableFuture<T> run(Supplier<? extends CompletionStage<T>> task) {
        return turn().thenCompose(mine -> {
            try {
                return task.get().whenComplete((done, failure) -> release());
            } catch (RuntimeException e) {
                release();
                throw e;
            }
        });
    }

    private synchronized CompletableFuture<Void> turn() {
        CompletableFuture<Void> turn = new CompletableFuture<>();
        if (free > 0) {
            free--;
            turn.complete(null);
        } else {
            queue.add(turn);
        }
        return turn;
    }

    private void release() {
        CompletableFuture<Void> next;
        synchronized (this) {
            next = queue.poll();
            if (next == null) {
                free++;
            }
        }
        if (next != null) {
            next.complete(null);
        }
    }
}
