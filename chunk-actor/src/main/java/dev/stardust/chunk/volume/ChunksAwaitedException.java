package dev.stardust.chunk.volume;

import java.io.IOException;

/**
 * Signals that a disk read needs chunks that are not on this host yet. The chunks have been requested, and the caller
 * should retry the read.
 */
public final class ChunksAwaitedException extends IOException {
    private static final long serialVersionUID = 1L;

    ChunksAwaitedException(long offset) {
        super("the disk data at offset " + offset + " has not been fetched to this host yet");
    }
}
