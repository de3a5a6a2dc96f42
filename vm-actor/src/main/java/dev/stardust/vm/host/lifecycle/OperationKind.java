package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.VmState;

/** The kinds of {@link Operation}. {@link OperationTable} has a row and a column for each. */
public enum OperationKind {
    START("start VM %s", "starting"),
    /** A graceful stop. */
    STOP("stop VM %s", "stopping"),
    KILL("stop VM %s", "stopping"),
    REMOVE("remove VM %s", "being removed"),
    /** A stop and a start, possibly with another spec. */
    RESTART("restart VM %s", "restarting"),
    /** A restart that discards the VM's writes. */
    RESTORE("restore VM %s", "being restored"),
    /** The first part of a snapshot, which captures the memory and freezes the disks. */
    SNAPSHOT("take a snapshot of VM %s", "taking a snapshot"),
    /** The rest of a snapshot, which no longer needs the machine. */
    STORE("take a snapshot of VM %s", "storing a snapshot"),
    /** A change of size or devices without a restart. */
    CHANGE("change VM %s", "being updated"),
    PAUSE("pause VM %s", "pausing"),
    SLEEP("put VM %s to sleep", "falling asleep"),
    /** A wake or an unpause. */
    WAKE("wake VM %s", "resuming"),
    DEDUP("deduplicate VM %s", "being deduplicated"),
    MIGRATE_OUT("migrate VM %s", "migrating"),
    MIGRATE_IN("migrate VM %s", "migrating"),
    /** A request to the guest or its console. It takes no time in the queue. */
    ACCESS("reach VM %s", "serving a request"),
    /** Like {@link #ACCESS}, but its result depends on how a start or a stop ends. */
    QUERY("reach VM %s", "serving a request"),
    /** Like {@link #ACCESS}, but it sets the balloon, which a change also does. */
    BALLOON("resize the memory balloon of VM %s", "serving a request");

    private final String action;
    private final String activity;

    OperationKind(String action, String activity) {
        this.action = action;
        this.activity = activity;
    }

    /** Returns the start of an error message, such as "cannot stop VM web: ". */
    public String cannot(String vm) {
        return "cannot " + action.formatted(vm) + ": ";
    }

    /** Returns the words that complete "the VM is ...". */
    String activity() {
        return activity;
    }

    boolean stopsVm() {
        return this == STOP || this == KILL || this == REMOVE;
    }

    boolean suspendsOrResumes() {
        return this == PAUSE || this == SLEEP || this == WAKE;
    }

    /** Returns the operation that a VM in this state is in the middle of, or null. */
    static OperationKind during(VmState state) {
        return switch (state) {
            case STARTING -> START;
            case STOPPING -> STOP;
            case GONE -> REMOVE;
            case OUTGOING -> MIGRATE_OUT;
            case INCOMING -> MIGRATE_IN;
            case RUNNING, PAUSED, SLEEPING, STOPPED, ENDED, FAILED -> null;
        };
    }
}
