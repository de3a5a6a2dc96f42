package dev.stardust.ops.apiclient;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.ErrorDetail;
import java.io.IOException;

/** A failure that the CLI prints as a one-line message, together with the exit code for scripts. */
public final class CliException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /**
     * Exit codes: 1 internal error, 2 usage, 3 not found, 4 conflict, 5 timeout, 6 refused or prerequisite missing.
     */
    public static final int INTERNAL = 1;

    public static final int USAGE = 2;
    public static final int NOT_FOUND = 3;
    public static final int CONFLICT = 4;
    public static final int TIMEOUT = 5;
    public static final int REFUSED = 6;

    private final int exitCode;
    private final transient ErrorDetail detail;

    public CliException(int exitCode, String message) {
        this(exitCode, message, null);
    }

    /** A non-null {@code cause} marks a connection failure, which may succeed on retry. */
    public CliException(int exitCode, String message, IOException cause) {
        this(exitCode, message, cause, ErrorDetail.Kind.OTHER.detail());
    }

    public CliException(int exitCode, String message, IOException cause, ErrorDetail detail) {
        super(message, cause);
        this.exitCode = exitCode;
        this.detail = detail;
    }

    /** Converts an error response or a failed job. */
    public static CliException of(JsonNode error) {
        String message = error.path("message").asText();
        return new CliException(
                exitCodeOf(error.path("code").asText()),
                message,
                null,
                error.hasNonNull("detail")
                        ? ApiClient.read(error.get("detail"), ErrorDetail.class)
                        : ErrorDetail.Kind.OTHER.detail());
    }

    public static CliException ofRejectedToken(String message) {
        return new CliException(REFUSED, message, null, ErrorDetail.Kind.TOKEN_REJECTED.detail());
    }

    /** Returns the exact cause, which is never null. */
    public ErrorDetail detail() {
        return detail;
    }

    public boolean is(ErrorDetail.Kind kind) {
        return detail.kind() == kind;
    }

    /** Whether the request itself is wrong, so that repeating it cannot help. */
    public boolean isPermanent() {
        return is(ErrorDetail.Kind.TOKEN_REJECTED) || exitCode == USAGE;
    }

    /** Whether the node was unreachable or the connection broke. */
    public boolean isConnectionFailure() {
        return getCause() instanceof IOException;
    }

    /** The exit code of the command. */
    public int exitCode() {
        return exitCode;
    }

    /** The exit code for an error code as the API names it. */
    public static int exitCodeOf(String errorCode) {
        return switch (errorCode) {
            case "USAGE" -> USAGE;
            case "NOT_FOUND" -> NOT_FOUND;
            case "CONFLICT" -> CONFLICT;
            case "TIMEOUT" -> TIMEOUT;
            case "REFUSED" -> REFUSED;
            default -> INTERNAL;
        };
    }
}
