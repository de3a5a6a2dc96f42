package dev.stardust.vm.storage;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CancellationException;

/**
 * Gives commands priority over background work on volumes, which several VMs can share. A command takes a hold, which
 * cancels the volume's background task and keeps new ones out. Holds do not exclude each other. Thread-safe.
 */
public final class VolumeHolds {
    private final Map<String, Integer> holds = new HashMap<>();
    private final Map<String, DiskTask> tasks = new HashMap<>();

    /** Lets background work resume when it is closed. */
    public interface Hold extends AutoCloseable {
        @Override
        void close();
    }

    /** Holds volumes. Blocks until their tasks have finished the current step and released their files. */
    public Hold hold(List<String> volumes) {
        List<DiskTask> running;
        synchronized (this) {
            volumes.forEach(volume -> holds.merge(volume, 1, Integer::sum));
            running = volumes.stream().map(tasks::get).filter(Objects::nonNull).toList();
        }
        running.forEach(DiskTask::close);
        return () -> release(volumes);
    }

    private synchronized void release(List<String> volumes) {
        volumes.forEach(volume -> holds.compute(volume, (key, count) -> count == 1 ? null : count - 1));
    }

    /**
     * Makes a task the volume's background work, until the task is closed.
     *
     * @throws CancellationException if the volume is held
     */
    public synchronized void admit(String volume, DiskTask task) {
        if (holds.containsKey(volume) || tasks.putIfAbsent(volume, task) != null) {
            throw new CancellationException();
        }
        task.closed().thenRun(() -> remove(volume, task));
    }

    private synchronized void remove(String volume, DiskTask task) {
        tasks.remove(volume, task);
    }
}
