package dev.stardust.vm.boot;

import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Path;
import java.util.Objects;

/** Thrown when a file is not a Linux kernel, or is damaged or unbootable. The message names the file and the reason. */
public final class BadKernelException extends IOException {
    private static final long serialVersionUID = 1L;

    BadKernelException(String message) {
        super(message);
    }

    BadKernelException(String message, Throwable cause) {
        super(message, cause);
    }

    /** Explains a failure to unpack an archive. Failures that are not the archive's fault are returned unchanged. */
    static IOException unreadable(Path archive, Exception cause) {
        String why = Objects.requireNonNullElse(cause.getMessage(), "unexpected end of file");
        if (cause instanceof IOException failure
                && (failure instanceof BadKernelException
                        || failure instanceof FileSystemException
                        || why.contains("No space left"))) {
            return failure;
        }
        return new BadKernelException(
                archive + " is truncated or damaged: " + why + ". Download or copy the file again.", cause);
    }
}
