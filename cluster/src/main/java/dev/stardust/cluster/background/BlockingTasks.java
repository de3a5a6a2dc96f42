package dev.stardust.cluster.background;

import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;

/** Runs tasks that block or throw {@link IOException} on an executor, and returns their results as stages. */
public record BlockingTasks(Executor executor) {
    /** A task with a result. */
    @FunctionalInterface
    public interface Work<T> {
        T get() throws IOException;
    }

    /** A task without a result. */
    @FunctionalInterface
    public interface Step {
        void run() throws IOException;
    }

    /** Runs a task. An {@link IOException} fails the stage with an {@link UncheckedIOException} of the same message. */
    public <T> CompletionStage<T> get(Work<T> work) {
        return CompletableFuture.supplyAsync(
                () -> {
                    try {
                        return work.get();
                    } catch (IOException e) {
                        throw new UncheckedIOException(Causes.text(e), e);
                    }
                },
                executor);
    }

    /** Runs a task, like {@link #get}. */
    public CompletionStage<Void> run(Step step) {
        return get(() -> {
            step.run();
            return null;
        });
    }
}
