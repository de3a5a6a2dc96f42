package dev.stardust.ops.node;

import dev.stardust.hypervisor.libc.SelfTest;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.InProcessWorkers;
import java.io.IOException;
import java.nio.file.Files;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;

/**
 * A complete Stardust node that runs inside another Java program, such as a test. It has no HTTP server, and its
 * workers run in the same process, so its VMs stop when it is closed.
 */
public final class EmbeddedNode implements AutoCloseable {
    private final DataLock lock;
    private final InProcessWorkers workers;
    private final NodeService service;

    private EmbeddedNode(DataLock lock, InProcessWorkers workers, NodeService service) {
        this.lock = lock;
        this.workers = workers;
        this.service = service;
    }

    /**
     * Starts a node that is not in a cluster yet.
     *
     * @param flags the flags of {@code stardust node start}
     */
    public static EmbeddedNode start(String... flags) throws IOException {
        SelfTest.run();
        Settings settings = Settings.parse(flags, Map.of());
        DataLock lock = DataLock.take(settings.data());
        Identity identity = Identity.loadAndUpgrade(settings.data(), settings.name());
        Files.createDirectories(DataLayout.run(settings.data()));
        InProcessWorkers workers = new InProcessWorkers(WorkerMain::ops);
        return new EmbeddedNode(lock, workers, new NodeService(settings, identity, "", workers));
    }

    /**
     * Executes an API operation on this node.
     *
     * @param words the path and query parameters, as alternating names and values
     */
    public <Q, A> CompletionStage<A> ask(Operation<Q, A> operation, Q body, String... words) {
        Map<String, List<String>> parameters = new HashMap<>();
        for (int i = 0; i < words.length; i += 2) {
            parameters.put(words[i], List.of(words[i + 1]));
        }
        return service.routes().ask(operation, Call.of(body, parameters));
    }

    /** Returns the typed view of the cluster state. */
    public StateCache catalog() {
        return service.member().stateCache();
    }

    NodeService service() {
        return service;
    }

    /** Rejoins the node's cluster, if it belongs to one. */
    void startIfMember() throws IOException, InterruptedException {
        service.startIfMember();
    }

    /** Joins the cluster of another embedded node. */
    public CompletionStage<Nodes.Made> join(EmbeddedNode member) {
        return service.join(member.service);
    }

    @Override
    public void close() throws IOException {
        service.close();
        workers.close();
        lock.close();
    }
}
