package dev.stardust.migration.core;

import dev.stardust.cluster.kv.Entry;
import java.util.Optional;

/**
 * An input to a migration state machine: the result of an {@link Effect}, a message from the other host, a timer or a
 * cancellation.
 */
public sealed interface Event {
    /** The first event of every state machine. */
    record Start() implements Event {}

    /** A transaction's outcome. */
    record TxnDone(String requestId, boolean applied, long revision) implements Event {}

    /** The cluster state did not respond: the transaction may have applied, or may still apply. */
    record TxnUnknown(String requestId) implements Event {}

    /** The result of {@link Effect.ReadState}. */
    record StateRead(long readId, Optional<Entry> entry) implements Event {}

    /** A read failed. */
    record StateReadFailed(long readId) implements Event {}

    /** A message from the other host. */
    record Peer(PeerMessage message) implements Event {}

    /** Progress of {@link WorkerCommand.PauseAndFinal}: the guest is paused. */
    record GuestPaused() implements Event {}

    /** A command succeeded. */
    record WorkerDone(WorkerCommand command, WorkerResult result) implements Event {}

    /** A command failed, but the worker is still alive. */
    record WorkerFailed(WorkerCommand command, String reason) implements Event {}

    /** The worker process that held the machine died, and its copy of the guest with it. */
    record WorkerLost(String reason) implements Event {}

    /** The target host was removed, or has died and its worker with it. */
    record TargetEnded() implements Event {}

    /** A timer set by {@link Effect.SetTimer} expired. */
    record Timer(String name) implements Event {}

    /** The user or a drain cancels the migration. */
    record Cancel(String reason) implements Event {}
}
