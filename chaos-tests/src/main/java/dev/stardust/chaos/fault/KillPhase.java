package dev.stardust.chaos.fault;

/** The migration phase from which the delay of a kill is measured. */
public enum KillPhase {
    /** The migration request. */
    ORDER,
    /** The target has created the VM that receives the guest's memory. */
    COPYING,
    /** The guest is paused on the source. The last pages, the commit and the start on the target follow. */
    PAUSE
}
