package dev.stardust.vm.volume;

import dev.stardust.chunk.volume.MachineDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Gives commands priority over background work on the directories of VMs and volumes. A command takes a hold, which
 * cancels the background task in that directory and keeps new ones out. Holds do not exclude each other. Thread-safe.
 *
 * <p>Internal: not part of the supported API.
 */
public final class DiskHolds {
    private static final Logger LOG = LoggerFactory.getLogger(DiskHolds.class);

    private final Map<Path, Integer> holds = new HashMap<>();
    private final Map<Path, Task> tasks = new HashMap<>();

    /** Lets background work resume when it is closed. */
    public interface Hold extends AutoCloseable {
        @Override
        void close();
    }

    /** A short step that changes or locks a disk's files. */
    @FunctionalInterface
    public interface Step<T> {
        T run() throws IOException;
    }

    /** Holds directories. Blocks until their tasks have finished the current step and released their files. */
    public Hold hold(List<Path> directories) {
        List<Task> running;
        synchronized (this) {
            directories.forEach(directory -> holds.merge(directory, 1, Integer::sum));
            running = directories.stream()
                    .map(tasks::get)
                    .filter(Objects::nonNull)
                    .toList();
        }
        running.forEach(Task::close);
        return () -> release(directories);
    }

    private synchronized void release(List<Path> directories) {
        directories.forEach(directory -> holds.compute(directory, (key, count) -> count == 1 ? null : count - 1));
    }

    /**
     * Starts a background task in a directory.
     *
     * @throws CancellationException if the directory is held
     */
    public synchronized Task start(Path directory) {
        if (holds.containsKey(directory) || tasks.containsKey(directory)) {
            throw new CancellationException();
        }
        return tasks.computeIfAbsent(directory, Task::new);
    }

    private synchronized void remove(Task task) {
        tasks.remove(task.directory, task);
    }

    /** Background work. Once it is closed, its methods throw a {@link CancellationException}. */
    public final class Task implements AutoCloseable {
        private final Path directory;
        private volatile boolean cancelled;
        private MachineDisk disk;

        private Task(Path directory) {
            this.directory = directory;
        }

        public void check() {
            if (cancelled) {
                throw new CancellationException();
            }
        }

        /** Runs a step that a hold waits for. */
        public synchronized <T> T step(Step<T> step) throws IOException {
            check();
            return step.run();
        }

        /** Opens the task's disk, which is closed with the task. */
        public synchronized MachineDisk open(Step<MachineDisk> opener) throws IOException {
            disk = step(opener);
            return disk;
        }

        @Override
        public void close() {
            cancelled = true;
            closeDisk();
            remove(this);
        }

        private synchronized void closeDisk() {
            try {
                if (disk != null) {
                    disk.close();
                }
            } catch (IOException e) {
                LOG.warn("cannot close a disk in {}: {}", directory, e.getMessage());
            }
        }
    }
}
