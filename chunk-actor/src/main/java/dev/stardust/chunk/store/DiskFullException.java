package dev.stardust.chunk.store;

import java.io.IOException;
import java.nio.file.Path;

/** Signals that the host's disk has no space for a write. Previously stored data is intact. */
public final class DiskFullException extends IOException {
    private static final long serialVersionUID = 1L;

    public DiskFullException(Path file) {
        super("the disk that holds " + file + " is full: free some space there and try again");
    }
}
