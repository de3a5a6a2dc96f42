package dev.stardust.migration.page;

/**
 * Thrown for a frame of a migration stream that is corrupt, out of order or invalid. None of the frame was applied, and
 * the stream cannot continue.
 */
public final class PageFrameException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public PageFrameException(String message) {
        super(message);
    }
}
