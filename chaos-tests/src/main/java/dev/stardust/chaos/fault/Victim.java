package dev.stardust.chaos.fault;

/** The role of the node that a test kills during a migration. */
public enum Victim {
    SOURCE,
    TARGET,
    /** The leader, which is neither the source nor the target. */
    LEADER
}
