package dev.stardust.ops.node;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.chunk.manifest.ScratchFile;
import dev.stardust.chunk.store.file.DamagedFileException;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.setup.NodeConfig;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.launch.Lifeline;
import dev.stardust.vm.worker.client.WorkerLauncher;
import java.io.IOException;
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
        NodeServer node = new NodeServer(settings, WorkerLauncher.processes());
        ScratchFile.createIn(settings.data());
        watchAddress(new NodeConfig(settings));
        ShutdownHook.add("node-end", () -> {
            shuttingDown = true;
            node.close();
        });
        node.serve();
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
