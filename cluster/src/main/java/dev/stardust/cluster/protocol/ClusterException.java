package dev.stardust.cluster.protocol;

import java.util.Objects;

/**
 * An error whose message tells the user what failed and what to do next. Its {@link ErrorCode} determines the exit
 * code.
 */
public final class ClusterException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final ErrorCode code;
    private transient ErrorDetail detail;

    public ClusterException(ErrorCode code, String message) {
        super(message);
        this.code = Objects.requireNonNull(code, "code");
    }

    public ClusterException(ErrorCode code, String message, Throwable cause) {
        super(message, cause);
        this.code = Objects.requireNonNull(code, "code");
    }

    /** Creates an error with an exact cause, which may be null. */
    public static ClusterException detailed(ErrorCode code, String message, ErrorDetail detail) {
        ClusterException error = new ClusterException(code, message);
        error.detail = detail;
        return error;
    }

    /** Returns the exact cause, or null. */
    public ErrorDetail detail() {
        return detail;
    }

    public ErrorCode code() {
        return code;
    }
}
