package dev.stardust.vm.snapshot.bundle;

import java.io.IOException;

/** Thrown when a bundle or one of its keys is invalid. The message tells the user what to do. */
public final class BundleException extends IOException {
    private static final long serialVersionUID = 1L;

    BundleException(String message) {
        super(message);
    }

    BundleException(String message, Throwable cause) {
        super(message, cause);
    }
}
