package dev.stardust.chaos.fault;

/** Selects which of a host's processes a test kills. */
public enum Extent {
    /** The node process alone: its workers, and so its guests, live on. */
    NODE,
    /** The node process and all its workers. */
    HOST
}
