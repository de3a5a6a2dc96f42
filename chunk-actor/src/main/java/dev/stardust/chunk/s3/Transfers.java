package dev.stardust.chunk.s3;

import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;

/** Runs a limited number of blocking transfers at a time, and starts none after the first failure. */
final class Transfers implements AutoCloseable {
    private final Executor threads;
    private final int limit;
    private final Semaphore free;
    private volatile Throwable failure;

    @FunctionalInterface
    interface Transfer {
        void run() throws IOException;
    }

    Transfers(Executor threads, int limit) {
        this.threads = threads;
        this.limit = limit;
        free = new Semaphore(limit);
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
