package dev.stardust.ops.api;

import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.cluster.kv.KvException;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import java.io.IOException;
import java.util.concurrent.TimeoutException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Converts exceptions into API errors, each with an error code and a message for the user. */
public final class Failures {
    private static final Logger LOG = LoggerFactory.getLogger(Failures.class);

    private Failures() {}

    static ClusterException toClusterException(Throwable failure) {
        Throwable cause = Causes.of(failure);
        if (cause instanceof ClusterException e) {
            return e;
        }
        if (cause instanceof TimeoutException) {
            return new ClusterException(
                    ErrorCode.TIMEOUT,
                    "the request timed out" + (cause.getMessage() == null ? "" : ": " + cause.getMessage())
                            + ". Check the node's log for the cause");
        }
        if (diskFull(cause)) {
            return new ClusterException(
                    ErrorCode.REFUSED,
                    "the disk of the node's host is full: free some space there and try again (" + cause.getMessage()
                            + ")");
        }
        if (cause instanceof KvException) {
            return new ClusterException(ErrorCode.TIMEOUT, cause.getMessage());
        }
        LOG.warn("unexpected failure", cause);
        return new ClusterException(
                ErrorCode.INTERNAL, cause.getMessage() == null ? cause.toString() : cause.getMessage());
    }

    /** Returns whether a failure was caused by a full disk. */
    public static boolean diskFull(Throwable failure) {
        for (Throwable t = failure; t != null; t = t.getCause()) {
            // The JDK reports ENOSPC only in the message text.
            boolean told =
                    t instanceof IOException && String.valueOf(t.getMessage()).contains("No space left on device");
            if (told || t instanceof DiskFullException) {
                return true;
            }
        }
        return false;
    }

    static int httpStatus(ClusterException failure) {
        return switch (ErrorDetail.kindOf(failure)) {
            case FORBIDDEN, HOST_REMOVED -> 403;
            default -> httpStatus(failure.code());
        };
    }

    static int httpStatus(ErrorCode code) {
        return switch (code) {
            case USAGE -> 400;
            case NOT_FOUND -> 404;
            case CONFLICT -> 409;
            case TIMEOUT -> 504;
            case REFUSED -> 412;
            case INTERNAL -> 500;
        };
    }
}
