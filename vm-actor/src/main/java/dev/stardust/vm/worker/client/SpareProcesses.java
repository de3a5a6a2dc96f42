package dev.stardust.vm.worker.client;

import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** Starts, checks and stops the processes of {@link SpareWorkers}. */
record SpareProcesses(Workers workers) implements SpareWorkers.Processes {
    @Override
    public WorkerSlot spawn(SpareKind kind) {
        WorkerSlot slot = workers.spawn(WorkerUse.spare(kind));
        slot.waitsForVm = true;
        return slot;
    }

    @Override
    public void shutDown(WorkerSlot slot) {
        if (!slot.gone.isDone()) {
            Workers.logFailure(workers.shutDownWorker(slot, true));
        }
    }

    @Override
    public boolean isUsable(WorkerSlot slot) {
        return !slot.ending
                && !slot.ready.isCompletedExceptionally()
                && slot.handle.process().isAlive()
                && WorkerProcess.hasCurrentLinkLocal(workers.settings, slot.handle.directory());
    }

    @Override
    public List<Path> systemFiles(SpareKind kind) throws IOException {
        return workers.settings.confined() && HostSystem.IS_LINUX
                ? WorkerFiles.ofSystem(workers.settings, WorkerUse.spare(kind)).paths()
                : List.of();
    }
}
