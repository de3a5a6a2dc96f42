package dev.stardust.vm.storage;

import dev.stardust.cluster.background.TaskProgress;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/**
 * Lists the tasks that store a host's VMs and volumes as chunks, so that their requesters can follow and cancel them.
 * Thread-safe.
 */
public final class HostTasks {
    /** A VM or a volume. */
    public record Subject(String name, boolean volume) {
        public static Subject ofVm(String name) {
            return new Subject(name, false);
        }

        public static Subject ofVolume(String name) {
            return new Subject(name, true);
        }
    }

    /** A task is listed until it is closed. */
    public final class Task implements AutoCloseable {
        private final List<Subject> subjects;
        private final TaskProgress progress = new TaskProgress();

        private Task(List<Subject> subjects) {
            this.subjects = subjects;
        }

        public TaskProgress progress() {
            return progress;
        }

        @Override
        public void close() {
            subjects.forEach(subject -> running.remove(subject, progress));
        }
    }

    private final Map<Subject, TaskProgress> running = new ConcurrentHashMap<>();

    /** Starts a task on a VM and the volumes that it writes to. */
    public Task open(ResolvedSpec vm) {
        return open(Stream.concat(
                        Stream.of(Subject.ofVm(vm.name())),
                        vm.extras().volumes().stream()
                                .filter(mount -> !mount.readOnly())
                                .map(mount -> Subject.ofVolume(mount.name())))
                .toList());
    }

    Task open(List<Subject> subjects) {
        Task task = new Task(subjects);
        subjects.forEach(subject -> running.put(subject, task.progress));
        return task;
    }

    public Optional<TaskProgress> find(Subject subject) {
        return Optional.ofNullable(running.get(subject));
    }
}
