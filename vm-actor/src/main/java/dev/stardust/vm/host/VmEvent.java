package dev.stardust.vm.host;

/** An event in the lifecycle of a VM on one host. Each transition of {@code VmLifecycle} is caused by one. */
public sealed interface VmEvent {
    /** Returns the code of the event's reason. */
    default ReasonCode reasonCode() {
        return ReasonCode.OTHER;
    }

    /** The machine is running. */
    record Started() implements VmEvent {}

    /** The VM could not be started. */
    record StartFailed(String reason, boolean conflict) implements VmEvent {
        /** Creates a failure that is not a conflict. */
        public StartFailed(String reason) {
            this(reason, false);
        }
    }

    /** An immediate stop was requested. */
    record StopRequested() implements VmEvent {}

    /**
     * A graceful stop was requested.
     *
     * @param timeS the grace period in seconds, or null for the VM's own setting
     */
    record EndRequested(Integer timeS) implements VmEvent {}

    /** The machine has stopped as requested. */
    record Stopped() implements VmEvent {}

    /** A start was requested, by a user or ({@code byItself}) automatically. With {@code held}, the main command waits for a release. */
    record StartRequested(boolean byItself, boolean held) implements VmEvent {
        /** Creates a request that runs the main command. */
        public StartRequested(boolean byItself) {
            this(byItself, false);
        }

        /** Creates a user's request. */
        public StartRequested() {
            this(false);
        }
    }

    /** Removal of the VM and its disks was requested. */
    record RemoveRequested() implements VmEvent {}

    /** The guest has powered off or reset by itself. */
    record GuestEnded(String reason, ReasonCode reasonCode) implements VmEvent {}

    /** The VM's main command has exited or could not be started. */
    record CommandEnded(String reason, int code) implements VmEvent {}

    /** The machine or its worker process has failed. */
    record MachineFailed(String reason, ReasonCode reasonCode) implements VmEvent {
        public MachineFailed(String reason) {
            this(reason, ReasonCode.OTHER);
        }
    }

    /** A migration to another host has started. */
    record OutgoingBegun(String attempt) implements VmEvent {}

    /** The migration was aborted, and the VM stays on this host. */
    record OutgoingAborted(String reason) implements VmEvent {}

    /** The VM now runs on the target host. */
    record OutgoingDone() implements VmEvent {}

    /** The migration to this host was committed, and the guest is running. */
    record IncomingDone(long epoch) implements VmEvent {}

    /** The migration to this host was aborted. */
    record IncomingAborted() implements VmEvent {}

    /** The guest is about to be paused. */
    record Paused(String reason, ReasonCode reasonCode) implements VmEvent {}

    /** The guest was saved to disk. */
    record FellAsleep(String reason, ReasonCode reasonCode) implements VmEvent {}

    /** A paused or sleeping guest runs again. */
    record Resumed() implements VmEvent {}
}
