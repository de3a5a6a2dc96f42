package dev.stardust.vm.worker.server;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.vm.worker.protocol.Message;
import dev.stardust.vm.worker.protocol.NodeConnection;
import dev.stardust.vm.worker.protocol.ProgramFiles;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.protocol.WorkerFile;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.function.LongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Accepts node connections on a worker's socket and dispatches their requests. A lost connection or a malformed message
 * never affects a VM.
 */
final class WorkerServer implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(WorkerServer.class);
    private static final int MAX_CONNECTIONS = 16;

    private final WorkerFile self;
    private final Path data;
    private final String build = ProgramFiles.digest(System.getProperty("java.class.path"));
    private final ServerSocketChannel listener;
    private final MachineOps ops;
    private final LongConsumer fence;
    private final Set<NodeConnection> connections = ConcurrentHashMap.newKeySet();
    private final CountDownLatch stopped = new CountDownLatch(1);
    private volatile Owner owner;

    private record Owner(String nodeId, String clusterUuid) {}

    /** @param fence sets the time at which the worker is killed; null if the worker is not fenced */
    WorkerServer(
            Path workerDir,
            WorkerFile self,
            MachineFactory factory,
            Map<String, WorkerOp> extensions,
            LongConsumer fence)
            throws IOException {
        this.fence = fence;
        this.self = self;
        data = workerDir.resolve("../..");
        this.ops = new MachineOps(new MachineTable(workerDir), factory, extensions, this::emit);
        Path socket = workerDir.resolve(Protocol.SOCKET_NAME);
        Files.deleteIfExists(socket);
        listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        listener.bind(UnixDomainSocketAddress.of(socket));
    }

    /** Serves until a shutdown request has been answered. */
    void serve() throws InterruptedException {
        Thread acceptor = new Thread(null, this::acceptAll, "accept", 256 << 10);
        acceptor.setDaemon(true);
        acceptor.start();
        stopped.await();
        for (NodeConnection connection : connections) {
            connection.closeWhenSent(1_000);
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
        connections.forEach(NodeConnection::close);
        ops.close();
        stopped.countDown();
    }

    private void acceptAll() {
        try {
            for (int n = 1; ; n++) {
                SocketChannel channel = listener.accept();
                if (connections.size() >= MAX_CONNECTIONS) {
                    channel.close();
                    log.warn("refused a connection: the limit of {} is reached", MAX_CONNECTIONS);
                    continue;
                }
                NodeConnection connection = new NodeConnection(channel, new Session());
                connections.add(connection);
                connection.start("node" + n);
                if (!listener.isOpen()) {
                    connection.close(); // It was accepted after close() had closed the others.
                }
            }
        } catch (IOException e) {
            if (listener.isOpen()) {
                log.error("stopped accepting connections", e);
            }
        }
    }

    private void emit(String name, Object body) {
        byte[] frame = new Message.Event(name, WorkerCodec.toTree(body)).encode();
        connections.forEach(connection -> connection.send(frame));
    }

    /** The protocol state of one connection. Used only by its reader thread. */
    private final class Session implements NodeConnection.Handler {
        private boolean greeted;

        @Override
        public void onMessage(NodeConnection connection, Message message) {
            if (!(message instanceof Message.Request request)) {
                throw new IllegalArgumentException("a worker accepts only requests");
            }
            try {
                handle(connection, request);
            } catch (RuntimeException e) {
                fail(connection, request, e);
            }
        }

        @Override
        public void onClosed(NodeConnection connection, String why) {
            connections.remove(connection);
            log.info("the connection to the node closed: {}", why);
        }

        private void handle(NodeConnection connection, Message.Request request) {
            if (request.op().equals(Protocol.HELLO)) {
                hello(connection, request);
            } else if (!greeted) {
                throw new WorkerException(WorkerException.Code.BAD_REQUEST, "the first request must be hello");
            } else if (request.op().equals(Protocol.SHUTDOWN)) {
                shutdown(connection, request);
            } else if (request.op().equals(Protocol.DATA_KEY)) {
                Keyring.add(
                        data,
                        new DataKey(WorkerCodec.fromTree(request.body(), Protocol.Key.class)
                                .secret()));
                reply(connection, request, WorkerCodec.emptyBody());
            } else if (request.op().equals(Protocol.FENCE) && fence != null) {
                fence.accept(WorkerCodec.fromTree(request.body(), Protocol.Fence.class)
                        .atNs());
                reply(connection, request, WorkerCodec.emptyBody());
            } else {
                ops.handle(request.op(), request.body()).whenComplete((body, failure) -> {
                    if (failure == null) {
                        reply(connection, request, body);
                    } else {
                        fail(connection, request, failure);
                    }
                });
            }
        }

        private void hello(NodeConnection connection, Message.Request request) {
            // Check the version first, because the other fields may differ between versions.
            int protocol = request.body().path("protocol").asInt(-1);
            if (protocol != Protocol.VERSION) {
                throw new WorkerException(
                        WorkerException.Code.VERSION,
                        "worker " + self.id() + " uses protocol version " + Protocol.VERSION + ", but the node uses "
                                + protocol
                                + ": stop the worker's VMs with the Stardust version that started them. Killing process "
                                + self.pid() + " also works, but its VMs lose their memory and unsaved writes");
            }
            Protocol.Hello hello = WorkerCodec.fromTree(request.body(), Protocol.Hello.class);
            own(new Owner(hello.nodeId(), hello.clusterUuid()));
            greeted = true;
            ops.machines().whenComplete((machines, failure) -> {
                if (failure != null) {
                    fail(connection, request, failure);
                    return;
                }
                reply(
                        connection,
                        request,
                        WorkerCodec.toTree(new Protocol.HelloReply(
                                Protocol.VERSION, self.id(), self.pid(), self.startTicks(), build, machines)));
            });
        }

        private void shutdown(NodeConnection connection, Message.Request request) {
            boolean force = WorkerCodec.fromTree(request.body(), Protocol.Shutdown.class)
                    .force();
            ops.shutdown(force).whenComplete((done, failure) -> {
                reply(connection, request, WorkerCodec.emptyBody());
                stopped.countDown();
            });
        }
    }

    /** The first node to send hello owns the worker. Other nodes are rejected. */
    private synchronized void own(Owner claimed) {
        if (claimed.nodeId() == null || claimed.clusterUuid() == null) {
            throw new WorkerException(WorkerException.Code.BAD_REQUEST, "hello: nodeId and clusterUuid are required");
        }
        if (owner != null && !owner.equals(claimed)) {
            throw new WorkerException(
                    WorkerException.Code.WRONG_OWNER,
                    "worker " + self.id() + " belongs to node " + owner.nodeId() + " of cluster "
                            + owner.clusterUuid());
        }
        owner = claimed;
    }

    private static void reply(NodeConnection connection, Message.Request request, JsonNode body) {
        try {
            connection.send(new Message.Reply(request.id(), body, null));
        } catch (WorkerException e) {
            fail(connection, request, e);
        }
    }

    private static void fail(NodeConnection connection, Message.Request request, Throwable failure) {
        WorkerException error = WorkerException.of(failure);
        if (error.code() == WorkerException.Code.INTERNAL) {
            log.error("{} failed", request.op(), failure);
        }
        connection.send(new Message.Reply(request.id(), null, error));
    }
}
