package dev.stardust.ops.api;

import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/** Runs blocking file I/O on a node's I/O threads. */
public final class FileExecutor implements Executor {
    private final Executor threads;

    public FileExecutor(Executor threads) {
        this.threads = threads;
    }

    @Override
    public void execute(Runnable task) {
        threads.execute(task);
    }

    /** Starts the work. The result fails as {@link #call} does. */
    public <T> CompletableFuture<T> submit(BlockingTasks.Work<T> work) {
        return CompletableFuture.supplyAsync(() -> call(work), threads);
    }

    /**
     * Runs the work on the calling thread. An I/O error becomes a {@code REFUSED} error, because the user must fix the
     * file. A full disk is passed on, so that it gets the common message.
     */
    public static <T> T call(BlockingTasks.Work<T> work) {
        try {
            return work.get();
        } catch (IOException e) {
            if (Failures.diskFull(e)) {
                throw new UncheckedIOException(e);
            }
            throw new ClusterException(ErrorCode.REFUSED, e.getMessage() == null ? e.toString() : e.getMessage());
        }
    }
}
