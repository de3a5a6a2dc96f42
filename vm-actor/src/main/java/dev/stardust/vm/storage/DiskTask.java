package dev.stardust.vm.storage;

import dev.stardust.chunk.volume.MachineDisk;
import java.io.IOException;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Background work on a disk, which a command can cancel between two steps. Once it is closed, its methods throw a {@link
 * CancellationException}. Thread-safe.
 */
public final class DiskTask implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DiskTask.class);

    private final CompletableFuture<Void> closed = new CompletableFuture<>();
    private volatile boolean cancelled;
    private MachineDisk disk;

    /** A short step that changes or locks a disk's files. */
    @FunctionalInterface
    public interface Step<T> {
        T run() throws IOException;
    }

    public void check() {
        if (cancelled) {
            throw new CancellationException();
        }
    }

    /** Runs a step that {@link #close} waits for. */
    public synchronized <T> T step(Step<T> step) throws IOException {
        check();
        return step.run();
    }

    /** Opens the task's disk, which is closed with the task. */
    public synchronized MachineDisk open(Step<MachineDisk> opener) throws IOException {
        disk = step(opener);
        return disk;
    }

    /** Completes when the task has released the disk's files. */
    public CompletionStage<Void> closed() {
        return closed;
    }

    /** Cancels the task. Blocks until its current step has finished. */
    @Override
    public void close() {
        cancelled = true;
        try {
            closeDisk();
        } finally {
            closed.complete(null);
        }
    }

    private synchronized void closeDisk() {
        try {
            if (disk != null) {
                disk.close();
            }
        } catch (IOException e) {
            LOG.warn("cannot close a disk after background work: {}", e.getMessage());
        }
    }
}
