package dev.stardust.hypervisor.machine;

/** Why a machine has ended or failed, as a code for decisions. */
public enum EndCause {
    /** The guest asked for a reboot. */
    RESET,
    /** The guest reported a kernel panic. */
    PANIC,
    /** The machine was stopped on request. */
    DESTROYED,
    /** Any other cause, or none. */
    OTHER;

    /**
     * Decodes the reason of a {@link MachineStatus}. These three reasons are also the codes in the worker protocol,
     * and must never be reworded.
     */
    public static EndCause decode(String reason) {
        return switch (reason == null ? "" : reason) {
            case MachineStatus.RESET -> RESET;
            case MachineStatus.PANIC -> PANIC;
            case MachineLife.DESTROYED -> DESTROYED;
            default -> OTHER;
        };
    }
}
