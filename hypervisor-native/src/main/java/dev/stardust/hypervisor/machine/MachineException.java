package dev.stardust.hypervisor.machine;

/** Thrown when an operation on a machine fails. The message is for the user and includes the fix, if known. */
public final class MachineException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public MachineException(String message) {
        super(message);
    }

    public MachineException(String message, Throwable cause) {
        super(message, cause);
    }

    static void require(boolean ok, String otherwise) {
        if (!ok) {
            throw new MachineException(otherwise);
        }
    }
}
