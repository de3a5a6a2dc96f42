package dev.stardust.vm.worker.client;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerClient;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * Keeps the node connected to one worker process, reconnecting as needed, and detects when the worker dies. All methods
 * except {@link #request} run on the {@link Workers} lane.
 */
final class WorkerHandle {
    private static final RetryPolicy RECONNECT = RetryPolicy.everyMs(20).growing(1.25, Duration.ofSeconds(1));

    /** Callbacks to the handle's owner, on the {@link Workers} lane. */
    interface Observer {
        /** The worker has answered the handshake with its current machines. Also called after a reconnection. */
        void connected(WorkerHandle worker, Protocol.HelloReply hello);

        void event(WorkerHandle worker, String name, JsonNode body);

        /** The process is gone. */
        void died(WorkerHandle worker, String reason);

        /** The process is alive but permanently rejects this node. */
        void refused(WorkerHandle worker, WorkerException why);
    }

    private final Path directory;
    private final WorkerSettings settings;
    private final Lane loop;
    private final Observer observer;
    private final RunningWorker process;
    private volatile WorkerClient client;
    private volatile WorkerException refusal;
    private volatile boolean closed;

    private long failedConnects;
    private CompletableFuture<?> keySent;

    WorkerHandle(Path directory, WorkerSettings settings, Lane loop, Observer observer, RunningWorker process) {
        this.directory = directory;
        this.settings = settings;
        this.loop = loop;
        this.observer = observer;
        this.process = process;
    }

    String id() {
        return directory.getFileName().toString();
    }

    Path directory() {
        return directory;
    }

    /** Completes when the worker has confirmed the data key. */
    CompletableFuture<?> keySent() {
        return keySent != null ? keySent : CompletableFuture.failedFuture(unreachable());
    }

    RunningWorker process() {
        return process;
    }

    CompletableFuture<JsonNode> request(String op, Object body) {
        return request(op, body, settings.requestTimeout());
    }

    CompletableFuture<JsonNode> request(String op, Object body, Duration timeout) {
        WorkerClient current = client;
        return current == null
                ? CompletableFuture.failedFuture(unreachable())
                : current.request(op, body, timeout)
                        .exceptionallyCompose(failure -> CompletableFuture.failedFuture(WorkerException.of(failure)));
    }

    private WorkerException unreachable() {
        WorkerException known = refusal;
        if (closed) {
            return new WorkerException(
                    WorkerException.Code.LOST, "worker " + id() + " (process " + process.pid() + ") has exited");
        }
        return known != null
                ? known
                : new WorkerException(WorkerException.Code.LOST, "worker " + id() + " is temporarily unreachable");
    }

    /** Retries until the worker responds, the worker dies or the handle is closed. */
    void connect() {
        if (closed) {
            return;
        }
        if (!process.isAlive()) {
            died();
            return;
        }
        WorkerClient[] made = new WorkerClient[1];
        try {
            made[0] = WorkerClient.connect(directory, new ClientListener(made));
        } catch (IOException e) {
            retryLater();
            return;
        }
        Workers.logFailure(made[0].request(
                        Protocol.HELLO,
                        new Protocol.Hello(Protocol.VERSION, settings.nodeId(), settings.clusterUuid()),
                        settings.requestTimeout())
                .handleAsync(
                        (body, failure) -> {
                            onHelloReply(made[0], body, failure);
                            return null;
                        },
                        loop));
    }

    /** Disconnects. The worker keeps running. */
    void close() {
        closed = true;
        WorkerClient current = client;
        client = null;
        if (current != null) {
            current.close();
        }
    }

    private void onHelloReply(WorkerClient candidate, JsonNode body, Throwable failure) {
        if (closed) {
            candidate.close();
            return;
        }
        try {
            if (failure != null) {
                throw WorkerException.of(failure);
            }
            Protocol.HelloReply hello = WorkerCodec.fromTree(body, Protocol.HelloReply.class);
            // The worker handles requests in order, so it has the key before any other request.
            Keyring.of(directory)
                    .ifPresent(key -> keySent = candidate.request(
                            Protocol.DATA_KEY, new Protocol.Key(key.encoded()), settings.requestTimeout()));
            client = candidate;
            refusal = null;
            failedConnects = 0;
            observer.connected(this, hello);
        } catch (WorkerException e) {
            candidate.close();

            boolean forGood = e.code() == WorkerException.Code.VERSION || e.code() == WorkerException.Code.WRONG_OWNER;
            if (forGood) {
                refusal = e;
                observer.refused(this, e);
                // Without a connection, the worker's death can be detected only by polling, at the longest pause.
                failedConnects = Integer.MAX_VALUE;
            }
            retryLater();
        }
    }

    private void retryLater() {
        loop.after(RECONNECT.delay(++failedConnects).toMillis(), this::connect);
    }

    private void disconnected(WorkerClient which) {
        if (client == which) {
            client = null;
            failedConnects = 0;
            connect();
        }
    }

    private void died() {
        closed = true;
        client = null;
        observer.died(this, "worker process " + process.pid() + " died" + process.end());
    }

    private final class ClientListener implements WorkerClient.Listener {
        private final WorkerClient[] self;

        ClientListener(WorkerClient[] self) {
            this.self = self;
        }

        @Override
        public void onEvent(String name, JsonNode body) {
            loop.execute(() -> {
                if (!closed) {
                    observer.event(WorkerHandle.this, name, body);
                }
            });
        }

        @Override
        public void onClosed(String why) {
            if (!closed) {
                loop.execute(() -> disconnected(self[0]));
            }
        }
    }
}
