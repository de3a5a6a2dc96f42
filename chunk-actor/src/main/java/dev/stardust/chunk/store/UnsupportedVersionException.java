package dev.stardust.chunk.store;

import java.io.IOException;

/** Signals that a file has a format version that this release cannot read, usually because a newer release wrote it. */
public final class UnsupportedVersionException extends IOException {
    private static final long serialVersionUID = 1L;

    public UnsupportedVersionException(Object file, int found, int known) {
        super(file + " has format version " + found + ", but this release supports only up to " + known
                + ": use the release that wrote it, or a newer one");
    }

    /** Refuses every version but 1..{@code known}. */
    public static void check(Object file, int found, int known) throws UnsupportedVersionException {
        if (found < 1 || found > known) {
            throw new UnsupportedVersionException(file, found, known);
        }
    }
}
