package dev.stardust.vm.worker.save;

import java.io.IOException;

/** A save file is not authentic, not complete or not the latest. The message says which. */
public final class RejectedSaveException extends IOException {
    public RejectedSaveException(String reason) {
        super(reason);
    }
}
