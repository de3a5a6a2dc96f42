package dev.stardust.chunk.s3;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.util.Collection;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;

/** Runs a limited number of blocking transfers at a time, and starts none after the first failure. */
public final class Transfers implements AutoCloseable {
    private static final int DEFAULT_LIMIT = 8;
    /** Threads are reused, because each has its own codec buffers. */
    private static final Executor SHARED_THREADS = Background.shared().executor("transfer");

    private final Executor threads;
    private final int limit;
    private final Semaphore free;
    private volatile Throwable failure;

    @FunctionalInterface
    interface Transfer {
        void run() throws IOException;
    }

    /** Transfers one item. */
    @FunctionalInterface
    public interface Action<T> {
        void run(T item) throws IOException;
    }

    Transfers(Executor threads, int limit) {
        this.threads = threads;
        this.limit = limit;
        free = new Semaphore(limit);
    }

    /** Starts the items in order, eight at a time, and waits for them. Throws an action's exception unwrapped. */
    public static <T> void forEach(Collection<T> items, Action<T> action) throws IOException {
        try (Transfers transfers = new Transfers(items.size() == 1 ? Runnable::run : SHARED_THREADS, DEFAULT_LIMIT)) {
            for (T item : items) {
                transfers.start(() -> action.run(item));
            }
            transfers.await();
        } catch (IOException e) {
            if (e.getCause() instanceof RuntimeException cause) {
                throw cause;
            }
            throw e.getCause() instanceof IOException cause ? cause : e;
        }
    }

    /** Starts a transfer once a slot is free. Throws the failure of an earlier one. */
    void start(Transfer transfer) throws IOException {
        free.acquireUninterruptibly();
        try {
            throwFailure();
            threads.execute(() -> {
                try {
                    transfer.run();
                } catch (IOException | RuntimeException | Error e) {
                    failure = e;
                } finally {
                    free.release();
                }
            });
        } catch (IOException | RuntimeException e) {
            free.release();
            throw e;
        }
    }

    /** Waits for all transfers, and throws if one failed. */
    void await() throws IOException {
        close();
        throwFailure();
    }

    private void throwFailure() throws IOException {
        if (failure != null) {
            throw new IOException(Causes.text(failure), failure);
        }
    }

    /** Waits for all transfers. */
    @Override
    public void close() {
        free.acquireUninterruptibly(limit);
        free.release(limit);
    }
}
