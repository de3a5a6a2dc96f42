package dev.stardust.vm.worker.server;

import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.vm.worker.protocol.WorkerException;

/**
 * A claim on a machine's only dirty page log. Snapshots keep the log running between them, and must notice when a
 * migration has used it in the meantime.
 */
public final class DirtyLog implements AutoCloseable {
    private final LocalMachine machine;
    private boolean open = true;

    DirtyLog(LocalMachine machine) {
        this.machine = machine;
    }

    /** Returns false once this claim was closed or replaced by another. */
    public synchronized boolean isOpen() {
        return open;
    }

    /** See {@link LocalMachine#collectDirty}. */
    public synchronized void collect(DirtyBitmap into) {
        if (!open) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT, "another operation is copying its memory. Try again later");
        }
        machine.collectDirty(into);
    }

    @Override
    public synchronized void close() {
        if (open) {
            open = false;
            machine.stopDirtyLog();
        }
    }
}
