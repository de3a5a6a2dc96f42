package dev.stardust.cluster.metrics;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Passes measurements from any module to the node's metrics. Like logging, it is process-wide, so counts survive a
 * restart of the node's components. A process without a listener, such as the CLI, discards them.
 */
public final class Measurements {
    /** Work whose duration and outcome are measured. */
    public enum Timed {
        RAFT_COMMIT,
        MIGRATION,
        MIGRATION_PAUSE,
        SNAPSHOT,
        CHUNK_GC,
        API_JOB
    }

    /** Events and amounts that are added up. */
    public enum Counted {
        LEASE_RENEWALS,
        LEASE_LOSSES,
        VM_FAILURES,
        FAILOVERS,
        MIGRATION_BYTES,
        DAMAGED_CHUNKS,
        RESTORED_CHUNKS
    }

    /** Receives measurements on the thread that does the work, so it must not block. */
    public interface Listener {
        void timed(Timed work, boolean succeeded, Duration duration);

        void counted(Counted counter, long amount);
    }

    private static volatile Optional<Listener> listener = Optional.empty();

    private Measurements() {}

    /** Sets the only listener of this process. */
    public static void sendTo(Listener next) {
        listener = Optional.of(next);
    }

    public static void count(Counted counter, long amount) {
        listener.ifPresent(target -> target.counted(counter, amount));
    }

    /** Reports work that has finished. */
    public static void record(Timed work, boolean succeeded, Duration duration) {
        listener.ifPresent(target -> target.timed(work, succeeded, duration));
    }

    /** Starts asynchronous work, and reports it when it has finished. Returns the stage of {@code start} itself. */
    public static <S extends CompletionStage<?>> S time(Timed work, Supplier<S> start) {
        long startNs = System.nanoTime();
        try {
            S stage = start.get();
            stage.whenComplete((result, failure) -> recordSince(work, failure == null, startNs));
            return stage;
        } catch (RuntimeException e) {
            recordSince(work, false, startNs);
            throw e;
        }
    }

    /** Runs blocking work and reports it. */
    public static <T> T timeBlocking(Timed work, Supplier<T> run) {
        return time(work, () -> CompletableFuture.completedFuture(run.get())).join();
    }

    private static void recordSince(Timed work, boolean succeeded, long startNs) {
        record(work, succeeded, Duration.ofNanos(System.nanoTime() - startNs));
    }
}
