package dev.stardust.vm.worker.protocol;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Delays one step of a host's {@code FakeWorkers} until it is closed, so that a test can cause a fault at that step. */
public final class Breakpoint implements AutoCloseable {
    /** The step that creates a machine. All other steps are the names of {@code WorkerOp}s. */
    public static final String CREATE = "create";

    private final String step;
    private final CompletableFuture<Void> released = new CompletableFuture<>();
    private volatile boolean reached;

    public Breakpoint(String step) {
        this.step = step;
    }

    /** Completes when a worker may take a step. */
    public CompletionStage<Void> before(String next) {
        if (!next.equals(step)) {
            return CompletableFuture.completedStage(null);
        }
        reached = true;
        return released;
    }

    public boolean isReached() {
        return reached;
    }

    @Override
    public void close() {
        released.complete(null);
    }
}
