package dev.stardust.vm.network;

/** Thrown when the host side of a VM network cannot be created or removed. The message tells the user what to do. */
public final class NetworkException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    NetworkException(String message) {
        super(message);
    }

    NetworkException(String message, Throwable cause) {
        super(message, cause);
    }
}
