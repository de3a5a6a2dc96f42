package dev.stardust.vm.host;

/** The lifecycle state of a VM on one host. */
public enum VmState {
    /** The host is preparing the VM's disks and machine. */
    STARTING,
    RUNNING,
    /** The VM is migrating to another host. It is running, or paused for the final pages. */
    OUTGOING,
    /** The VM is migrating to this host. Its guest does not run here yet. */
    INCOMING,
    STOPPING,
    /** The VM was stopped on request. Its disks are kept. */
    STOPPED,
    /** The guest stopped by itself. The VM's disks are kept. */
    ENDED,
    /** The VM has failed, and its record gives the reason. Its disks are kept. */
    FAILED,
    /**
     * The VM is no longer on this host: it was removed, it migrated away, or its migration to this host was aborted.
     */
    GONE,
    /** The guest does not execute, but keeps its machine and its memory. */
    PAUSED,
    /** The guest's memory is on disk, and the VM has no machine. It continues when it is needed. */
    SLEEPING;

    /** Returns whether the VM is paused or sleeping. */
    public boolean isSuspended() {
        return this == PAUSED || this == SLEEPING;
    }

    /** Returns whether the VM is stopped, ended or failed: its disks are on this host, but it has no machine. */
    public boolean rests() {
        return this == STOPPED || this == ENDED || this == FAILED;
    }

    /** Returns the state's name as users see it. */
    public String label() {
        return name().toLowerCase(java.util.Locale.ROOT);
    }

    /** Returns whether the VM is running or migrating. */
    public boolean isActive() {
        return this == RUNNING || this == OUTGOING || this == INCOMING;
    }
}
