package dev.stardust.chunk.s3;

import java.io.IOException;

/** The server works, but does not return one object, for example because it is archived. */
final class UnreadableObjectException extends IOException {
    private static final long serialVersionUID = 1;

    UnreadableObjectException(String message) {
        super(message);
    }
}
