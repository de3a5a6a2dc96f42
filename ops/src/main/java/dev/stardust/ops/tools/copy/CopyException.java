package dev.stardust.ops.tools.copy;

import java.io.IOException;

/** A copy failure whose message is meant for the user. */
final class CopyException extends IOException {
    private static final long serialVersionUID = 1L;

    public CopyException(String message) {
        super(message);
    }
}
