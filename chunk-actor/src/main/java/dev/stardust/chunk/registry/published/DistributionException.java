package dev.stardust.chunk.registry.published;

import java.io.IOException;

/** A failure that an immediate retry cannot fix. The message is meant for the user. */
public class DistributionException extends IOException {
    private static final long serialVersionUID = 1L;

    public DistributionException(String message) {
        super(message);
    }

    public DistributionException(String message, Throwable cause) {
        super(message, cause);
    }
}
