package dev.stardust.migration.core;

import java.util.Optional;

/**
 * Describes a host's copy of a VM, for migration recovery. It is built from the worker and the durable files, so it is
 * also correct after a node restart.
 *
 * @param kind the state of the copy
 * @param attempt the attempt that the copy is tagged with, if any. The source's copy is tagged from {@code
 *     StartSend} until it is resumed or discarded, and the target's from {@code PrepareIncoming} until it is discarded
 *     or {@code ResumeTarget} is done.
 */
public record MachineReport(Kind kind, Optional<Attempt> attempt) {
    /** The state of the copy. */
    public enum Kind {
        /** There is no copy, and the host's files show that the attempt's guest was never started here. */
        NONE,
        /** There is no copy, but the attempt's guest was or may have been started here. */
        STARTED_AND_GONE,
        /** The guest runs. */
        RUNNING,
        /** The source's copy, paused. */
        PAUSED,
        /** The target's copy, not complete. */
        INCOMING,
        /** The target's copy, complete and restored, never started. */
        HELD
    }
}
