package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs workers as threads of the node's process, for tests and the emulated lab, where starting a JVM is too slow and
 * isolation is not needed. The node still uses their sockets. These workers are not sandboxed, and they stop when this
 * launcher is closed or the process exits.
 */
@RunsIn(NODE)
public final class InProcessWorkers implements WorkerLauncher, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(InProcessWorkers.class);

    /** Longer than a worker needs to destroy its machines. */
    private static final long END_LIMIT_MS = 30_000;

    private final Supplier<Map<String, WorkerOp>> extensions;
    private final List<WorkerThread> started = new CopyOnWriteArrayList<>();

    /**
     * Creates a launcher.
     *
     * @param extensions creates the extension operations for each worker
     */
    public InProcessWorkers(Supplier<Map<String, WorkerOp>> extensions) {
        this.extensions = extensions;
    }

    @Override
    public RunningWorker start(WorkerSettings settings, Path folder, WorkerUse use) throws IOException {
        Files.createDirectories(folder);
        WorkerThread worker = new WorkerThread(folder, extensions.get());
        started.add(worker);
        worker.thread.start();
        return worker;
    }

    @Override
    public boolean startsProcesses() {
        return false;
    }

    /** Stops all workers and their VMs. */
    @Override
    public void close() {
        started.forEach(WorkerThread::kill);
        try {
            for (WorkerThread worker : started) {
                worker.thread.join(END_LIMIT_MS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static final class WorkerThread implements RunningWorker {
        private final Thread thread;
        private volatile String end = "";

        WorkerThread(Path folder, Map<String, WorkerOp> extensions) {
            thread = new Thread(() -> serve(folder, extensions), "worker-" + folder.getFileName());
            thread.setDaemon(true);
        }

        private void serve(Path folder, Map<String, WorkerOp> extensions) {
            try {
                WorkerRuntime.run(folder, extensions);
                end = " after a shutdown request";
            } catch (IOException | RuntimeException e) {
                LOG.error("the worker in {} failed", folder, e);
                end = " of " + e;
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                end = " when it was killed";
            }
        }

        @Override
        public long pid() {
            return ProcessHandle.current().pid();
        }

        @Override
        public boolean isAlive() {
            return thread.isAlive();
        }

        @Override
        public void kill() {
            thread.interrupt();
        }

        @Override
        public String end() {
            return end;
        }
    }
}
