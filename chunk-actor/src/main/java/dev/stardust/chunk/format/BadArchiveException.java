package dev.stardust.chunk.format;

import java.io.IOException;

/** Signals that an archive or disk image is damaged, unsupported or unsafe to unpack. */
public final class BadArchiveException extends IOException {
    private static final long serialVersionUID = 1;

    public BadArchiveException(String message) {
        super(message);
    }

    public BadArchiveException(String message, Throwable cause) {
        super(message, cause);
    }
}
