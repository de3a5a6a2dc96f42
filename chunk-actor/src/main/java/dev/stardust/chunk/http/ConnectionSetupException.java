package dev.stardust.chunk.http;

import java.io.IOException;

/**
 * A connection failed because of a proxy or a certificate. The message gives the cause and the remedy; retrying at once does not help.
 *
 * <p>Internal: not part of the supported API.
 */
public final class ConnectionSetupException extends IOException {
    private static final long serialVersionUID = 1;

    ConnectionSetupException(String message, Throwable cause) {
        super(message.replaceAll("\\p{Cntrl}", "?"), cause);
    }
}
