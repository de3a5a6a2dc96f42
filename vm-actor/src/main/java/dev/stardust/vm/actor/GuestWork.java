package dev.stardust.vm.actor;

import dev.stardust.vm.layout.DataLayout;
import java.nio.file.Path;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Guest services: owns a host's guest agent connections, exec sessions and file copies, and the threads that they run
 * on. One thread makes all decisions, and a pool does the blocking I/O.
 */
public final class GuestWork implements AutoCloseable {
    private final ScheduledThreadPoolExecutor loop;
    private final ExecutorService threads;
    private final GuestAgents agents;
    private final GuestSessions sessions;
    private final GuestCopies copies;

    /**
     * Creates the services.
     *
     * @param data the node's data directory
     * @param boots saves a cached boot when a guest's agent first responds
     */
    public GuestWork(Path data, SavedBoots boots) {
        this(data, boots, () -> TimeUnit.NANOSECONDS.toMillis(System.nanoTime()));
    }

    GuestWork(Path data, SavedBoots boots, LongSupplier clockMs) {
        loop = new ScheduledThreadPoolExecutor(1, task -> daemon(task, "guests"));
        loop.setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
        threads = Executors.newCachedThreadPool(task -> daemon(task, "guests-io"));
        agents = new GuestAgents(DataLayout.vms(data), boots, loop, threads, clockMs);
        sessions = new GuestSessions(agents, loop, clockMs);
        copies = new GuestCopies(DataLayout.copies(data), agents, threads, clockMs);
    }

    private static Thread daemon(Runnable task, String name) {
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        return thread;
    }

    GuestAgents agents() {
        return agents;
    }

    GuestSessions sessions() {
        return sessions;
    }

    GuestCopies copies() {
        return copies;
    }

    @Override
    public void close() {
        sessions.close();
        agents.close();
        loop.shutdown();
        threads.shutdown();
    }
}
