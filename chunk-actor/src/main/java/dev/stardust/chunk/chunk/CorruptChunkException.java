package dev.stardust.chunk.chunk;

import java.io.IOException;

/** Signals that stored or received data does not match its hash, checksum or format. */
public final class CorruptChunkException extends IOException {
    private static final long serialVersionUID = 1L;

    public CorruptChunkException(String message) {
        super(message);
    }

    public CorruptChunkException(String message, Throwable cause) {
        super(message, cause);
    }
}
