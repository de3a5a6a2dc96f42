package dev.stardust.ops.node;

import dev.stardust.chunk.file.DamagedFileException;
import dev.stardust.chunk.http.Proxies;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.libc.SelfTest;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.launch.Lifeline;
import dev.stardust.ops.launch.NodeAddressFile;
import dev.stardust.ops.launch.TokenFile;
import dev.stardust.ops.member.Departures;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.member.StartSpace;
import dev.stardust.ops.metrics.NodeMetrics;
import dev.stardust.ops.setup.NodeConfig;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.worker.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Files;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The entry point of the node process, the Stardust daemon of a host. VMs run in separate worker processes and keep
 * running when the node exits.
 */
public final class NodeMain {
    private static final Logger LOG = LoggerFactory.getLogger(NodeMain.class);

    /** The delay before the exit, so that the client of {@code node leave} receives its response. */
    private static final long LAST_RESPONSE_MS = 3_000;

    private static final long ADDRESS_CHECK_MS = 60_000;

    /** Set when shutdown begins. Later failures are caused by the shutdown and are not reported. */
    private static volatile boolean shuttingDown;

    private NodeMain() {}

    /** Runs the node. A failure is printed as one line, and its error code determines the exit code. */
    public static void main(String[] args) throws InterruptedException {
        Lifeline.hold();
        Proxies.configureJdk();
        try {
            run(Settings.parse(args, System.getenv()));
        } catch (ClusterException e) {
            System.err.println("stardust: " + e.getMessage());
            System.exit(e.code().exitCode());
        } catch (DamagedFileException e) {
            System.err.println("stardust: " + e.getMessage());
            System.exit(ErrorCode.REFUSED.exitCode());
        } catch (IOException | RuntimeException e) {
            if (shuttingDown) {
                return;
            }
            LOG.error("the node could not be started", e);
            System.err.println("stardust: the node could not be started: " + e.getMessage());
            System.exit(1);
        }
    }

    private static void run(Settings settings) throws IOException, InterruptedException {
        SelfTest.run();
        DataLock lock = DataLock.take(settings.data());
        Departures.requireNotLeft(settings.data());
        StartSpace.require(settings.data());
        Identity identity = Identity.loadAndUpgrade(settings.data(), settings.name());
        Files.createDirectories(DataLayout.run(settings.data()));
        String token = TokenFile.loadOrCreate(settings.tokenFile());
        NodeService service = new NodeService(settings, identity, token, WorkerLauncher.processes());
        NodeMetrics metrics = service.createMetrics();
        Measurements.sendTo(metrics);
        ApiServer api = new ApiServer(service.routes(), service.door(), metrics);
        NodeConfig config = new NodeConfig(settings);
        config.addressProblem().ifPresent(problem -> {
            throw new ClusterException(ErrorCode.REFUSED, problem);
        });
        watchAddress(config);
        api.start(settings.bind(), settings.portBase());
        NodeAddressFile.write(settings.data(), settings.bind() + ":" + settings.portBase());
        ShutdownHook.add("node-end", () -> {
            shuttingDown = true;
            LOG.info("node {} is stopping; its VMs keep running", identity.hostId());
            api.close();
            service.close();
            try {
                lock.close();
            } catch (IOException e) {
                LOG.warn("cannot release the lock on the data directory", e);
            }
        });
        LOG.info("node {} listens on {}:{}", identity.hostId(), settings.bind(), settings.portBase());
        service.startIfMember();
        service.awaitLeft();
        LOG.info("node {} has left its cluster", identity.hostId());
        Thread.sleep(LAST_RESPONSE_MS);
        System.exit(0);
    }

    /** A socket reports no error when its address is taken away, for example by DHCP. */
    private static void watchAddress(NodeConfig config) {
        Background.shared()
                .lane("address")
                .every(ADDRESS_CHECK_MS, "checking the node's address", () -> config.addressProblem()
                        .ifPresent(problem -> LOG.warn("{}", problem)));
    }
}
