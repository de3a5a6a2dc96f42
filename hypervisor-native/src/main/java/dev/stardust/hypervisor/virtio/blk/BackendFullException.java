package dev.stardust.hypervisor.virtio.blk;

import java.io.IOException;

/**
 * Thrown when a write to a virtual disk fails because the host has no free disk space. The request is retried later.
 */
public final class BackendFullException extends BackendWaitException {
    private static final long serialVersionUID = 1L;

    /** Uses the message of the cause. */
    public BackendFullException(IOException cause) {
        super("waiting for disk space", 0, cause);
    }
}
