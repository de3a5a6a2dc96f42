package dev.stardust.chaos.fault;

import java.util.Locale;

/** The kinds of move that {@code soak kills} interrupts. {@link MoveKill} runs all but the first two. */
public enum MoveKind {
    /** A busy VM migrates live. */
    LIVE,

    /** A busy VM migrates by post-copy. */
    POSTCOPY,
    /** A stopped VM moves with its disk and a volume. */
    STOPPED,
    /** A running VM moves with its disk and a volume, by a restart. */
    RESTART,
    /** An unused volume moves. */
    VOLUME,
    /** Two VMs that read a volume migrate live, and a stopped VM that writes to it follows. */
    READERS,
    /** A VM that mounts a volume for writing migrates live, and a stopped VM that reads it follows. */
    WRITER;

    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }
}
