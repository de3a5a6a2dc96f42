package dev.stardust.migration.core;

import dev.stardust.cluster.kv.Txn;

/**
 * An action that a migration state machine asks its host to perform. Effects are executed in order, and their results
 * come back as {@link Event}s.
 */
public sealed interface Effect {
    /** Submits a transaction. The result is {@link Event.TxnDone} or {@link Event.TxnUnknown}. */
    record CommitTxn(Txn txn) implements Effect {}

    /**
     * Reads one key of the cluster state. The result is {@link Event.StateRead} or {@link Event.StateReadFailed}.
     *
     * @param glance whether a possibly stale local read is enough, because a transaction checks it later; otherwise
     *     the read is linearizable
     */
    record ReadState(long readId, String key, boolean glance) implements Effect {}

    /** Sends a message to the migration actor of another host. */
    record Tell(String host, PeerMessage message) implements Effect {}

    /** Sends a command to the local worker. The result is {@link Event.WorkerDone} or {@link Event.WorkerFailed}. */
    record Worker(WorkerCommand command) implements Effect {}

    /** Starts or restarts a timer. */
    record SetTimer(String name, long delayMs) implements Effect {}

    /** Reports a new phase to the user. */
    record Report(MigrationPhase phase, String detail) implements Effect {}

    /** Reports a completed round to the user. */
    record RoundReport(RoundStats stats, Convergence.Decision decision) implements Effect {}

    /** The last effect of every state machine. The host then drops it and cancels its timers. */
    record Finished(Outcome outcome, String reason) implements Effect {}

    /** How a migration ended, as far as this host knows. */
    enum Outcome {
        /** The guest runs on the target. */
        MOVED,
        /** The guest runs on the source as before, unless the VM was stopped or removed meanwhile. */
        ABORTED,
        /** The commit applied, but the target lost the guest before it ran, so the source runs it again. */
        TAKEN_BACK,
        /** The guest was lost because a host or a worker died. */
        LOST,
        /** There was nothing to do. */
        NOTHING
    }
}
