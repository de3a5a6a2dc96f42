package dev.stardust.ops.client;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.stream.Stream;

/** A request that failed. The message is for people, and its wording can change. Programs test {@link #code}. */
public final class StardustException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** The category of a failure. */
    public enum Code {
        /** The request is invalid. */
        USAGE,
        /** The VM or other object does not exist. */
        NOT_FOUND,
        /** The object already exists, or is in the wrong state. */
        CONFLICT,
        /** A precondition is not met, capacity is missing, or the token is wrong. */
        REFUSED,
        /** The time limit has passed. The operation may continue in the cluster. */
        TIMEOUT,
        /** The connection or its TLS handshake failed. The node may or may not have executed the request. */
        UNREACHABLE,
        /** The thread was interrupted, and its interrupt flag is still set. */
        INTERRUPTED,
        /** An unexpected failure, or a category that this client does not know. */
        INTERNAL
    }

    private final Code code;

    StardustException(Code code, String message) {
        this(code, message, null);
    }

    StardustException(Code code, String message, Throwable cause) {
        super(message, cause);
        this.code = code;
    }

    /** Converts an error response or a failed job. */
    static StardustException of(JsonNode error) {
        Code code = Stream.of(Code.values())
                .filter(known -> known.name().equals(error.path("code").asText()))
                .findFirst()
                .orElse(Code.INTERNAL);
        return new StardustException(code, error.path("message").asText());
    }

    /** Returns the category of the failure. */
    public Code code() {
        return code;
    }
}
