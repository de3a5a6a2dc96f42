package dev.stardust.migration.actor;

import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.RoundProgress;
import dev.stardust.migration.core.WorkerCommand;
import dev.stardust.migration.core.WorkerResult;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.UnaryOperator;

/**
 * Executes the commands of the migration state machines on this host's worker processes and files. No method blocks the
 * caller.
 */
public interface WorkerDriver {
    /**
     * Executes a command; a failure carries a message for the user. Every command is idempotent: see {@link
     * WorkerCommand}.
     */
    CompletionStage<WorkerResult> run(WorkerCommand command);

    /**
     * Returns the spec from which the target can create a machine that matches the source's.
     *
     * @param spec the VM's spec in the cluster state; the guest may still be running an earlier spec
     */
    default CompletionStage<String> offered(String vm, String spec) {
        return CompletableFuture.completedFuture(spec);
    }

    /** Returns whether the VM still has the machine that {@link #offered} described. */
    default boolean hasOfferedMachine(String vm) {
        return true;
    }

    /** Returns whether an outgoing migration waits for others to release memory. */
    default boolean isQueued(Attempt attempt) {
        return false;
    }

    /**
     * Limits the bandwidth with which the target of an outgoing migration gets its standby copies. Returns a function that
     * adds their progress to the target's own.
     */
    default UnaryOperator<RoundProgress> followCopies(Attempt attempt, String spec, int mibPerSecond) {
        return UnaryOperator.identity();
    }

    /** Limits the bandwidth of an outgoing migration's rounds. */
    default CompletionStage<?> pace(Attempt attempt, int mibPerSecond) {
        return CompletableFuture.failedStage(
                new UnsupportedOperationException("this host cannot limit the migration bandwidth"));
    }

    /**
     * Returns the progress of an outgoing migration's current round. Fails if the worker has stopped
     * sending.
     */
    default CompletionStage<RoundProgress> soFar(Attempt attempt) {
        return CompletableFuture.completedStage(RoundProgress.NONE);
    }

    /** Shows an outgoing migration's progress in its VM's status, and lets a kill cancel it. */
    default void report(String vm, String progress, Runnable cancel) {}

    /** Like {@link #run}, but skips the pages that the target already has. */
    default CompletionStage<WorkerResult> startSend(WorkerCommand.StartSend command, IndexSource target) {
        return run(command);
    }

    /** Returns how far the target of a migration has fetched the chunks of its disks; null if it is not doing so. */
    default RoundProgress prepared(String attempt) {
        return null;
    }

    /**
     * Serves the pages of a post-copy migration on the target's session, unless that is null. Returns false if this host
     * no longer has the VM.
     */
    default CompletionStage<Boolean> servePages(Attempt attempt, String session, int mibPerSecond) {
        return CompletableFuture.completedStage(false);
    }

    /** Serves a piece of a page index: see {@link IndexSource}. */
    default CompletionStage<byte[]> indexPiece(String id, long offset) {
        return IndexSource.NONE.piece(id, offset);
    }
}
