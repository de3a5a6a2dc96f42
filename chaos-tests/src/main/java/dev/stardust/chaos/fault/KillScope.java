package dev.stardust.chaos.fault;

/** Selects which of a host's processes a test kills. */
public enum KillScope {
    /** Only the node process. Its workers and their guests keep running. */
    NODE,
    /** The node process and all its workers. */
    HOST
}
