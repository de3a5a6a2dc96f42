package dev.stardust.cluster.background;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;

/** Fails work that has stopped making progress, however long it has taken so far. */
public final class Watchdog {
    private static final int PROBES_PER_LIMIT = 8;

    private final Background background;
    private final CompletableFuture<?> work;
    private final Supplier<CompletionStage<Long>> probe;
    private final Duration limit;
    private final Supplier<RuntimeException> stalled;
    private final AtomicLong seen = new AtomicLong();
    private final AtomicInteger idleProbes = new AtomicInteger();

    private Watchdog(
            Background background,
            CompletableFuture<?> work,
            Supplier<CompletionStage<Long>> probe,
            Duration limit,
            Supplier<RuntimeException> stalled) {
        this.background = background;
        this.work = work;
        this.probe = probe;
        this.limit = limit;
        this.stalled = stalled;
    }

    /**
     * Returns the result of {@code work}, or fails once the probe has returned the same number for {@code limit}. Short
     * work is never probed.
     *
     * @param probe returns 0 before any progress; it may block, and its failure counts as no progress
     */
    public static <T> CompletableFuture<T> watch(
            Background background,
            CompletionStage<T> work,
            Duration limit,
            Supplier<CompletionStage<Long>> probe,
            Supplier<RuntimeException> stalled) {
        CompletableFuture<T> result = work.toCompletableFuture().copy();
        new Watchdog(background, result, probe, limit, stalled).schedule();
        return result;
    }

    /** Does not wait for a probe, so that a slow one cannot stretch the limit. */
    private void schedule() {
        background.after("watchdog", limit.toMillis() / PROBES_PER_LIMIT, () -> {
            if (work.isDone()) {
                return;
            }
            if (idleProbes.incrementAndGet() >= PROBES_PER_LIMIT) {
                work.completeExceptionally(stalled.get());
                return;
            }
            schedule();
            var unused = probe.get().thenAccept(this::probed);
        });
    }

    private void probed(long progress) {
        if (seen.getAndSet(progress) != progress) {
            idleProbes.set(0);
        }
    }
}
