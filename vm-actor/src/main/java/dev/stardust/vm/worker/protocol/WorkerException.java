package dev.stardust.vm.worker.protocol;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.machine.MachineException;
import java.io.UncheckedIOException;

/** A request to a worker failed; {@link #code()} is for programs, the message for the user. */
public final class WorkerException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** The kind of failure, reported by the worker or the connection. It is sent as its lower-case name. */
    public enum Code {
        /** The request body is invalid for the operation. */
        BAD_REQUEST,
        /** The worker has no such operation. */
        UNKNOWN_OP,
        /** The two ends speak different versions of the protocol. */
        VERSION,
        /** The worker belongs to another node or cluster. */
        WRONG_OWNER,
        /** The worker holds no such VM. */
        NO_SUCH_VM,
        /**
         * The request conflicts with the worker's state: a duplicate VM name, another epoch, or VMs left at shutdown.
         */
        CONFLICT,
        /** The machine failed to perform the operation. */
        MACHINE,
        /** No answer in time; the request may still take effect. */
        TIMEOUT,
        /** The connection or the worker is gone; the request may have taken effect. */
        LOST,
        /** An unexpected error, which indicates a bug. */
        INTERNAL,
        /** This host's CPU or kernel cannot run the guest. */
        INCOMPATIBLE_CPU
    }

    private final Code code;

    public WorkerException(Code code, String message) {
        super(message);
        this.code = code;
    }

    public WorkerException(Code code, String message, Throwable cause) {
        super(message, cause);
        this.code = code;
    }

    public Code code() {
        return code;
    }

    /** Wraps a machine failure, prefixing its message with {@code doing}. */
    public static WorkerException of(String doing, Throwable failure) {
        Throwable cause = Causes.of(failure);
        while (cause instanceof UncheckedIOException && cause.getCause() != null) {
            cause = Causes.of(cause.getCause());
        }
        return new WorkerException(Code.MACHINE, doing + ": " + Causes.text(cause), cause);
    }

    /** Wraps a failure to create a machine or to load its state. */
    public static WorkerException ofMachine(String message, Throwable cause) {
        return new WorkerException(
                MachineException.isIncompatibleCpu(cause) ? Code.INCOMPATIBLE_CPU : Code.MACHINE, message, cause);
    }

    /** Unwraps the failure of a stage and converts it to a WorkerException. */
    public static WorkerException of(Throwable failure) {
        Throwable cause = Causes.of(failure);
        if (cause instanceof WorkerException known) {
            return known;
        }
        return cause instanceof MachineException
                ? ofMachine(cause.getMessage(), cause)
                : new WorkerException(Code.INTERNAL, cause.toString(), cause);
    }
}
