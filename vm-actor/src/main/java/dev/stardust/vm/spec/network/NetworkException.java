package dev.stardust.vm.spec.network;

/** Thrown when the host side of a VM network cannot be created or removed. The message tells the user what to do. */
public final class NetworkException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public NetworkException(String message) {
        super(message);
    }

    public NetworkException(String message, Throwable cause) {
        super(message, cause);
    }
}
