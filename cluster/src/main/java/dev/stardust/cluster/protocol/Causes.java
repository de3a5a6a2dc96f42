package dev.stardust.cluster.protocol;

import java.nio.file.AccessDeniedException;
import java.nio.file.NoSuchFileException;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;

/** Unwraps the exceptions that futures and completion stages put around a failure. */
public final class Causes {
    private Causes() {}

    /** Returns the underlying failure. */
    public static Throwable of(Throwable failure) {
        Throwable cause = failure;
        while ((cause instanceof CompletionException || cause instanceof ExecutionException)
                && cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause;
    }

    /** Returns the underlying failure's message, or its class name if it has no message. */
    public static String text(Throwable failure) {
        Throwable cause = of(failure);
        if (cause instanceof TimeoutException && cause.getMessage() == null) {
            return "timed out waiting for a response";
        }
        return cause.getMessage() == null ? cause.toString() : cause.getMessage() + missingReason(cause);
    }

    /** The JDK's message for these two file errors is only the path. */
    private static String missingReason(Throwable failure) {
        if (failure instanceof NoSuchFileException e && e.getReason() == null) {
            return ": no such file or directory";
        }
        return failure instanceof AccessDeniedException e && e.getReason() == null ? ": permission denied" : "";
    }
}
