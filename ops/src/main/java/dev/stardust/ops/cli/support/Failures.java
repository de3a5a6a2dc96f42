package dev.stardust.ops.cli.support;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.apiclient.CliException;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.NoSuchFileException;

/** Turns the exception of a command into a message and an exit code. */
public final class Failures {
    private Failures() {}

    /** Prints a failure, with {@code prefix} before its message, and returns its exit code. */
    public static int report(Exception failure, String prefix, PrintWriter err) {
        int code = CliException.INTERNAL;
        if (failure instanceof CliException e) {
            err.println("stardust: " + prefix + e.getMessage());
            code = e.exitCode();
        } else if (failure instanceof ClusterException e) {
            err.println("stardust: " + prefix + e.getMessage());
            code = CliException.exitCodeOf(e.code().name());
        } else if (failure instanceof UncheckedIOException e) {
            code = report(e.getCause(), prefix, err);
        } else if (failure instanceof IOException e) {
            boolean full = String.valueOf(e.getMessage()).contains("No space left on device");
            err.println("stardust: " + prefix + Causes.text(e) + (full ? ": free some space there and try again" : ""));
            code = exitCodeOf(e);
        } else {
            err.print(prefix);
            failure.printStackTrace(err);
        }
        err.flush();
        return code;
    }

    private static int exitCodeOf(IOException e) {
        if (e instanceof NoSuchFileException) {
            return CliException.NOT_FOUND;
        }
        return e instanceof FileAlreadyExistsException ? CliException.CONFLICT : CliException.REFUSED;
    }
}
