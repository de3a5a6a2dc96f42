package dev.stardust.vm.worker;

import java.io.IOException;
import java.nio.file.Path;

/** How a node's workers come to be. */
@FunctionalInterface
public interface WorkerLauncher {
    /** Starts a worker in a folder that is not there yet. It serves its VMs on the socket in that folder some time later. */
    RunningWorker start(WorkerSettings settings, Path folder, WorkerUse use) throws IOException;

    /** Whether a worker can be killed, and its node live on. */
    default boolean startsProcesses() {
        return true;
    }

    /** Workers are processes, which outlive the node's. */
    static WorkerLauncher processes() {
        return (settings, folder, use) -> {
            Process child = WorkerProcess.spawn(settings, folder, use);
            // A process that is over at once has a pid of which nothing is known any more.
            ProcessId process = ProcessId.of(child.pid()).orElse(new ProcessId(child.pid(), -1));
            return new WorkerChild(process, child);
        };
    }
}
