package dev.stardust.migration.core;

/**
 * A command from a migration state machine to the worker process that runs the VM. Every command is idempotent. A
 * command supersedes the previous one, even one from a crashed node: the worker finishes or cancels that command first.
 * Only {@link Inspect} leaves it running.
 */
public sealed interface WorkerCommand {
    /**
     * Reports the host's copy of the VM as a {@link WorkerResult.Report}. An empty {@code attemptId} matches any
     * attempt.
     */
    record Inspect(String vm, String attemptId) implements WorkerCommand {}

    /** Source: tag the machine with the attempt, begin dirty logging, connect the stream. */
    record StartSend(Attempt attempt, String session) implements WorkerCommand {}

    /**
     * Source: send the dirty pages while the guest runs; returns {@link WorkerResult.Round}. {@code slowing} may be
     * null.
     */
    record Round(Attempt attempt, int round, Slowing slowing) implements WorkerCommand {
        /** Creates a round without throttling. */
        public Round(Attempt attempt, int round) {
            this(attempt, round, null);
        }
    }

    /**
     * Source: pause the guest, emit {@link Event.GuestPaused}, then send the last pages, disk blocks, device state and
     * end mark. This also hands the guest over if the target supports that. Returns once everything is sent; the
     * target's commit confirms that it arrived.
     */
    record PauseAndFinal(Attempt attempt) implements WorkerCommand {}

    /**
     * Source: stop sending, remove the tag, store the epoch and resume the guest. It is not an error if the guest is
     * already running. A guest that has exited stays stopped.
     */
    record ResumeSource(Attempt attempt, long epoch) implements WorkerCommand {}

    /**
     * Source: destroy the paused copy that has the attempt's tag, including its local disk writes. A missing copy is
     * not an error. A copy that is running or has another tag is left alone.
     */
    record DiscardSource(Attempt attempt) implements WorkerCommand {}

    /**
     * Target: pin and fetch base and disk chunks, create the machine with the attempt's tag and open the stream;
     * returns {@link WorkerResult.Session}. Fails if the host has another copy of the VM.
     */
    record PrepareIncoming(Attempt attempt, String spec) implements WorkerCommand {}

    /**
     * Target: apply the stream up to its end mark, restore the device state and fsync. The machine then stays paused.
     * If the guest was handed over, it runs immediately instead, with its disk flushes held back. Returns {@link
     * WorkerResult.HandedOver}.
     */
    record ReceiveAndHold(Attempt attempt) implements WorkerCommand {}

    /**
     * Target: record in a file that the attempt's guest is started here. Only then run the machine under the epoch and
     * release its disk flushes. It is not an error if the guest is already running. With post-copy, it returns when the
     * memory is complete, or {@link WorkerResult.MemoryLost}.
     */
    record ResumeTarget(Attempt attempt, long epoch) implements WorkerCommand {}

    /**
     * Either side: close the stream, so that no handover can follow. Returns {@link WorkerResult.HandedOver}, which
     * says whether one already happened. A source that has lost its worker reports yes.
     */
    record Withdraw(Attempt attempt) implements WorkerCommand {}

    /**
     * Target: destroy the copy that has the attempt's tag, even if it is running ahead of the commit. A missing copy is
     * not an error.
     */
    record DiscardIncoming(Attempt attempt) implements WorkerCommand {}
}
