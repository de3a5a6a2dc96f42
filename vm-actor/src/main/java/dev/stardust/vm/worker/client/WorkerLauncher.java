package dev.stardust.vm.worker.client;

import dev.stardust.vm.platform.ProcessId;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;

/** Starts workers for a node, as processes or, in tests, as threads. */
@FunctionalInterface
public interface WorkerLauncher {
    /**
     * Starts a worker in a directory that does not exist yet. Returns before the worker listens on its socket there.
     */
    RunningWorker start(WorkerSettings settings, Path directory, WorkerUse use) throws IOException;

    /** Finds the worker that an earlier node started in a directory. */
    default Optional<RunningWorker> find(Path directory) {
        return WorkerProcess.find(directory).map(process -> new WorkerChild(process, null));
    }

    /** Returns the class path of new workers. */
    default String classPath() {
        return System.getProperty("java.class.path");
    }

    /** Whether workers are separate processes, which can be killed without killing the node. */
    default boolean startsProcesses() {
        return true;
    }

    /** Returns a launcher of worker processes, which outlive the node process. */
    static WorkerLauncher processes() {
        return (settings, directory, use) -> {
            Process child = WorkerProcess.spawn(settings, directory, use);
            // A process that exits immediately has no readable start time.
            ProcessId process = ProcessId.of(child.pid()).orElse(new ProcessId(child.pid(), -1));
            return new WorkerChild(process, child);
        };
    }
}
