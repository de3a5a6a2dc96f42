package dev.stardust.hypervisor.machine;

/**
 * The current status of a virtual machine.
 *
 * @param phase the lifecycle phase
 * @param reason the reason for the phase, or empty; for {@code ENDED} and {@code FAILED} it is shown to the user
 * @param uptimeMs milliseconds since the machine was first started in this process
 * @param exits vCPU exits to user space so far
 */
public record MachineStatus(Phase phase, String reason, long uptimeMs, long exits) {
    /** The end reason of a machine whose guest requested a reboot. */
    public static final String RESET = "guest asked for a reset";

    /** The failure reason of a machine whose guest reported a panic. */
    public static final String PANIC = "guest panicked";

    /** Returns why the machine has ended or failed. */
    public EndCause cause() {
        return EndCause.decode(reason);
    }

    /** The lifecycle phases of a virtual machine. */
    public enum Phase {
        CREATED,
        RUNNING,
        PAUSED,
        /** The guest powered off or asked for a reset. */
        ENDED,
        /** The guest or the VMM hit an unrecoverable error. */
        FAILED
    }
}
