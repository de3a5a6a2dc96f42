package dev.stardust.hypervisor.boot;

/**
 * Thrown when a kernel, ISO image or kernel command line cannot be booted. The message explains the problem to the
 * user.
 */
public final class BootException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public BootException(String message) {
        super(message);
    }

    public BootException(String message, Throwable cause) {
        super(message, cause);
    }
}
