package dev.stardust.chunk.store.file;

import java.io.IOException;

/**
 * Signals that one of Stardust's own metadata files is damaged, of the wrong kind or too new. The message names the
 * file and the remedy.
 */
public final class DamagedFileException extends IOException {
    private static final long serialVersionUID = 1L;

    public DamagedFileException(String message) {
        super(message);
    }
}
