package dev.stardust.hypervisor.machine;

/** Thrown when an operation on a machine fails. The message is for the user and includes the fix, if known. */
public final class MachineException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private boolean incompatibleCpu;

    public MachineException(String message) {
        super(message);
    }

    public MachineException(String message, Throwable cause) {
        super(message, cause);
    }

    /** Refuses a saved guest that has seen features which this host lacks. */
    public static MachineException missingCpuFeatures(String features) {
        return incompatibleCpu("this host's CPU lacks features that the saved guest has seen (" + features
                + "). It needs a CPU and a host kernel like those on which it has run");
    }

    static MachineException incompatibleCpu(String message) {
        MachineException refusal = new MachineException(message);
        refusal.incompatibleCpu = true;
        return refusal;
    }

    /** Returns whether a machine has failed because of this host's CPU or kernel. */
    public static boolean isIncompatibleCpu(Throwable failure) {
        return failure != null
                && ((failure instanceof MachineException e && e.incompatibleCpu)
                        || isIncompatibleCpu(failure.getCause()));
    }

    static void require(boolean ok, String otherwise) {
        if (!ok) {
            throw new MachineException(otherwise);
        }
    }
}
