package dev.stardust.vm.worker.protocol;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.platform.RunsIn;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The node's end of one connection to a worker. It matches replies to requests, and stages complete on its reader
 * thread.
 */
@RunsIn(NODE)
public final class WorkerClient implements AutoCloseable {
    /** Called on the reading thread. */
    public interface Listener {
        void onEvent(String name, JsonNode body);

        /** The connection was lost. The worker may still be alive. */
        void onClosed(String why);
    }

    private final String workerId;
    private final Listener listener;
    private final NodeConnection connection;
    private final AtomicLong ids = new AtomicLong();
    private final Map<Long, CompletableFuture<JsonNode>> pending = new ConcurrentHashMap<>();
    private volatile boolean closed;

    private WorkerClient(String workerId, SocketChannel channel, Listener listener) {
        this.workerId = workerId;
        this.listener = listener;
        this.connection = new NodeConnection(channel, new Handler());
    }

    /** Throws {@link IOException} if the worker is not listening. */
    public static WorkerClient connect(Path workerDir, Listener listener) throws IOException {
        String id = workerDir.getFileName().toString();
        SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(workerDir.resolve(Protocol.SOCKET_NAME)));
        WorkerClient client = new WorkerClient(id, channel, listener);
        client.connection.start("worker-" + id);
        return client;
    }

    /** Sends a request and returns the reply's body. Fails with a {@link WorkerException}. */
    public CompletableFuture<JsonNode> request(String op, Object body, Duration timeout) {
        long id = ids.incrementAndGet();
        CompletableFuture<JsonNode> reply = new CompletableFuture<>();
        pending.put(id, reply);
        try {
            connection.send(new Message.Request(id, op, WorkerCodec.toTree(body)));
        } catch (WorkerException e) {
            reply.completeExceptionally(e);
        }
        if (closed) {
            // Checked after the request is registered, so that either this code or onClosed fails it.
            reply.completeExceptionally(lost("the connection is closed"));
        }
        return reply.copy().orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS).handle((answer, failure) -> {
            pending.remove(id);
            if (failure == null) {
                return answer;
            }
            throw failure instanceof TimeoutException
                    ? new WorkerException(
                            WorkerException.Code.TIMEOUT,
                            "worker " + workerId + " did not answer " + op + " within " + timeout.toMillis() + " ms")
                    : WorkerException.of(failure);
        });
    }

    @Override
    public void close() {
        connection.close();
    }

    private WorkerException lost(String why) {
        return new WorkerException(
                WorkerException.Code.LOST, "the connection to worker " + workerId + " was lost: " + why);
    }

    private final class Handler implements NodeConnection.Handler {
        @Override
        public void onMessage(NodeConnection from, Message message) {
            if (message instanceof Message.Event event) {
                listener.onEvent(event.name(), event.body());
            } else if (message instanceof Message.Reply reply) {
                CompletableFuture<JsonNode> waiting = pending.remove(reply.id());
                if (waiting == null) {
                    return; // The request has already timed out.
                }
                if (reply.error() == null) {
                    waiting.complete(reply.body());
                } else {
                    waiting.completeExceptionally(reply.error());
                }
            } else {
                throw new IllegalArgumentException("unexpected request from a worker");
            }
        }

        @Override
        public void onClosed(NodeConnection from, String why) {
            closed = true;
            pending.values().forEach(waiting -> waiting.completeExceptionally(lost(why)));
            listener.onClosed(why);
        }
    }
}
