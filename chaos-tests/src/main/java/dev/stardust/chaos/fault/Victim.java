package dev.stardust.chaos.fault;

/** The role of the node that a test kills during a migration. */
public enum Victim {
    SOURCE,
    TARGET,
    /** The leader of the registry, which is neither source nor target. */
    LEADER
}
