package dev.stardust.vm.worker.client;

import dev.stardust.vm.worker.server.WorkerOp;
import dev.stardust.vm.worker.server.WorkerRuntime;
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
    public RunningWorker start(WorkerSettings settings, Path directory, WorkerUse use) throws IOException {
        Files.createDirectories(directory);
        WorkerThread worker = new WorkerThread(directory, extensions.get());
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

        WorkerThread(Path directory, Map<String, WorkerOp> extensions) {
            thread = new Thread(() -> serve(directory, extensions), "worker-" + directory.getFileName());
            thread.setDaemon(true);
        }

        private void serve(Path directory, Map<String, WorkerOp> extensions) {
            try {
                WorkerRuntime.run(directory, extensions);
                end = " after a shutdown request";
            } catch (IOException | RuntimeException e) {
                LOG.error("the worker in {} failed", directory, e);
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
