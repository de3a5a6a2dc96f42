package dev.stardust.vm.guest;

import dev.stardust.vm.layout.DataLayout;
import java.nio.file.Path;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.function.LongSupplier;

/**
 * Owns a host's guest agent connections, exec sessions and file copies, and the threads that they run on. One thread
 * makes all decisions, and a pool does the blocking I/O.
 *
 * <p>Internal: not part of the supported API.
 */
public final class GuestServices implements AutoCloseable {
    private final ScheduledThreadPoolExecutor loop;
    private final ExecutorService threads;
    private final GuestAgents agents;
    private final GuestSessions sessions;
    private final GuestCopies copies;

    /**
     * Creates the services.
     *
     * @param data the node's data directory
     * @param clockMs a monotonic clock
     */
    public GuestServices(Path data, GuestAgents.BootListener boots, LongSupplier clockMs) {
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

    public GuestAgents agents() {
        return agents;
    }

    public GuestSessions sessions() {
        return sessions;
    }

    public GuestCopies copies() {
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
