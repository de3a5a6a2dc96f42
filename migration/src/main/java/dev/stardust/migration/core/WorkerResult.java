package dev.stardust.migration.core;

/** The result of a successful {@link WorkerCommand} in a live migration. */
public sealed interface WorkerResult {
    /** Done. */
    record Ok() implements WorkerResult {}

    /** The stream is ready for the source. The state machines do not parse {@code session}. */
    record Session(String session) implements WorkerResult {}

    /** A round has finished. */
    record Round(RoundStats stats) implements WorkerResult {}

    /** The host's copy of the VM. */
    record Report(MachineReport report) implements WorkerResult {}

    /**
     * On the source: whether the target may have been told to run the guest. On the target: whether it runs the guest
     * and has everything on stable storage.
     */
    record HandedOver(boolean yes) implements WorkerResult {}

    /** The guest was started by post-copy, and then destroyed because its remaining pages cannot be fetched. */
    record MemoryLost(String reason) implements WorkerResult {}
}
