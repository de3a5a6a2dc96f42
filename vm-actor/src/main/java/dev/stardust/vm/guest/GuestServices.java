package dev.stardust.vm.guest;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.vm.platform.DataLayout;
import java.nio.file.Path;
import java.util.function.LongSupplier;

/**
 * Owns a host's guest agent connections, exec sessions and file copies, and the lanes that they run on. A serial lane
 * makes all decisions, and a parallel lane does the blocking I/O.
 */
public final class GuestServices implements AutoCloseable {
    private final Lane loop = Background.shared().lane("guests");
    private final Lane threads = Background.shared().lane("guests-io", Lane.UNLIMITED);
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

        agents = new GuestAgents(DataLayout.vms(data), boots, loop, threads, clockMs);
        sessions = new GuestSessions(agents, loop, clockMs);
        copies = new GuestCopies(DataLayout.copies(data), agents, threads, clockMs);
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
