package dev.stardust.hypervisor.kvm;

/** Thrown when a KVM call fails. The message names the call, the error and, if known, the fix. */
public final class KvmException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final int errno;

    KvmException(String message, int errno) {
        super(message);
        this.errno = errno;
    }

    /** Returns the errno value, or 0 if the error did not come from the kernel. */
    public int errno() {
        return errno;
    }
}
