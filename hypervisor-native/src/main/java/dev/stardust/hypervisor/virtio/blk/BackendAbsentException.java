package dev.stardust.hypervisor.virtio.blk;

import java.io.IOException;

/** Thrown by the disk of an incoming guest while the source of the migration still owns it. */
public final class BackendAbsentException extends BackendWaitException {
    private static final long serialVersionUID = 1L;

    public BackendAbsentException(long usualNs) {
        super("waiting for its replicated disk to move here", usualNs, new IOException("the disk has not moved yet"));
    }
}
