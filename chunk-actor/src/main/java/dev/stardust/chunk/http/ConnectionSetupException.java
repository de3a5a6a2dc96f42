package dev.stardust.chunk.http;

import java.io.IOException;

/** A connection failed because of a proxy or a certificate. The message gives the cause and the remedy. */
public final class ConnectionSetupException extends IOException {
    private static final long serialVersionUID = 1;

    private final boolean retryable;

    ConnectionSetupException(String message, Throwable cause) {
        this(message, cause, false);
    }

    ConnectionSetupException(String message, Throwable cause, boolean retryable) {
        super(message.replaceAll("\\p{Cntrl}", "?"), cause);
        this.retryable = retryable;
    }

    /** Whether the network failed, so that another attempt may succeed. Wrong settings and denials are not retryable. */
    public boolean isRetryable() {
        return retryable;
    }
}
