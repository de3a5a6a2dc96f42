package dev.stardust.ops.node;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.worker.client.WorkerLauncher;
import dev.stardust.vm.worker.server.WorkerOp;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A node in the test's JVM, in place of a node process. It has no streams and no process id. */
public final class JvmNode extends Process {
    private static final Logger LOG = LoggerFactory.getLogger(JvmNode.class);

    private final CountDownLatch exited = new CountDownLatch(1);
    private NodeServer server;
    private volatile int exitCode;

    /** Returns once the API listens. A member rejoins its cluster in the background. */
    public JvmNode(Settings settings, WorkerLauncher workers) throws IOException {
        server = new NodeServer(settings, workers);
        NodeService service = server.service();
        Background.shared().run("start-" + settings.name(), () -> {
            try {
                service.startIfMember();
            } catch (IOException | InterruptedException | RuntimeException e) {
                LOG.error("{} cannot rejoin its cluster", settings.name(), e);
                exitCode = 1;
                destroy();
            }
        });
    }

    /** Returns the operations that a worker process has. */
    public static Map<String, WorkerOp> workerOps() {
        return WorkerMain.ops();
    }

    public synchronized RaftKvStore kvStore() {
        return server.service().member().kvStore();
    }

    /** Stops the node as SIGTERM does, and waits for that. */
    @Override
    public synchronized void destroy() {
        if (server != null) {
            server.close();
            server = null;
            exited.countDown();
        }
    }

    /** Closes the Raft peer first, so that the node can neither release its lease nor record anything else. */
    @Override
    public synchronized Process destroyForcibly() {
        try {
            if (server != null) {
                kvStore().close();
            }
        } catch (ClusterException e) {
            LOG.info("the node is no member: {}", e.getMessage());
        }
        destroy();
        return this;
    }

    @Override
    public int waitFor() throws InterruptedException {
        exited.await();
        return exitCode;
    }

    @Override
    public int exitValue() {
        if (exited.getCount() > 0) {
            throw new IllegalThreadStateException("the node is running");
        }
        return exitCode;
    }

    @Override
    public OutputStream getOutputStream() {
        return OutputStream.nullOutputStream();
    }

    @Override
    public InputStream getInputStream() {
        return InputStream.nullInputStream();
    }

    @Override
    public InputStream getErrorStream() {
        return InputStream.nullInputStream();
    }
}
