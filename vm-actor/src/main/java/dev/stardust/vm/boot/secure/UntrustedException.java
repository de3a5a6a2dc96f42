package dev.stardust.vm.boot.secure;

/** A verification has failed for a reason that a retry does not change. */
final class UntrustedException extends Exception {
    private static final long serialVersionUID = 1L;

    UntrustedException(String reason) {
        super(reason);
    }

    UntrustedException(String reason, Throwable cause) {
        super(reason, cause);
    }
}
