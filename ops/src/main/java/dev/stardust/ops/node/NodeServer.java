package dev.stardust.ops.node;

import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.libc.SelfTest;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.node.member.HostRemover;
import dev.stardust.ops.node.member.StartSpace;
import dev.stardust.ops.node.metrics.NodeMetrics;
import dev.stardust.ops.setup.NodeConfig;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import dev.stardust.ops.setup.launch.TokenFile;
import dev.stardust.ops.upgrade.OldWorkers;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.worker.client.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Files;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A node with its HTTP API. {@link NodeMain} adds what concerns the whole process. */
final class NodeServer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(NodeServer.class);

    private final String hostId;
    private final DataLock lock;
    private final NodeService service;
    private final ApiServer api;

    /** Locks the data directory and starts the API. */
    NodeServer(Settings settings, WorkerLauncher launcher) throws IOException {
        SelfTest.run();
        if (settings.data().toAbsolutePath().toString().contains(",")) { // Ratis reads the path as a list.
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot use the data directory " + settings.data()
                            + ": its path contains a comma. Choose another one with --data");
        }
        lock = DataLock.take(settings.data());
        HostRemover.requireNotLeft(settings.data());
        OldWorkers.requireNone(settings.data());
        StartSpace.require(settings.data());
        Identity identity = Identity.loadAndUpgrade(settings.data(), settings.name());
        hostId = identity.hostId();
        Files.createDirectories(DataLayout.run(settings.data()));
        String token = TokenFile.loadOrCreate(settings.tokenFile());
        service = new NodeService(settings, identity, token, launcher);
        NodeMetrics metrics = service.createMetrics();
        Measurements.sendTo(metrics);
        api = new ApiServer(service.routes(), service.auth(), metrics);
        new NodeConfig(settings).addressProblem().ifPresent(problem -> {
            throw new ClusterException(ErrorCode.REFUSED, problem);
        });
        api.start(settings.bind(), settings.portBase());
        NodeAddressFile.write(settings.data(), settings.bind() + ":" + settings.portBase());
        LOG.info("node {} listens on {}:{}", hostId, settings.bind(), settings.portBase());
    }

    /** Rejoins the node's cluster, if it has one, and blocks until the node has left a cluster. */
    void serve() throws IOException, InterruptedException {
        service.startIfMember();
        service.awaitLeft();
        LOG.info("node {} has left its cluster", hostId);
    }

    NodeService service() {
        return service;
    }

    @Override
    public void close() {
        LOG.info("node {} is stopping; its VMs keep running", hostId);
        api.close();
        service.close();
        try {
            lock.close();
        } catch (IOException e) {
            LOG.warn("cannot release the lock on the data directory", e);
        }
    }
}
