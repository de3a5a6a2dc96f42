package dev.stardust.vm.network;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.vm.process.RunsIn;

/** Thrown when the host side of a VM network cannot be created or removed. The message tells the user what to do. */
@RunsIn(BOTH)
public final class NetworkException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public NetworkException(String message) {
        super(message);
    }

    public NetworkException(String message, Throwable cause) {
        super(message, cause);
    }
}
