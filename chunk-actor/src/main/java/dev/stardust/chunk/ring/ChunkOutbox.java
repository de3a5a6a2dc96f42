package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.stream.StreamException;
import dev.stardust.cluster.stream.StreamSender;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends chunks to other hosts, with one long-lived stream and one lane per host. The lane blocks while the receiver is
 * slow. A broken stream is reopened. An idle stream is closed, which frees its buffers on both hosts.
 */
final class ChunkOutbox implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ChunkOutbox.class);
    private static final int QUEUED_REQUESTS = 64;

    private static final long STOP_MS = 5_000;

    private final StreamTransport transport;
    private final Function<String, CompletableFuture<StreamSession>> handshake;
    private final long timeoutMs;
    private final long idleMs;
    private final Predicate<StreamSession> staysOpen;
    private final Map<String, Route> routes = new ConcurrentHashMap<>();

    /**
     * @param handshake asks a host to open the receiving end of a stream
     * @param timeoutMs how long a receiver may accept no data before a send fails
     * @param idleMs an unused stream is closed after one to two times this time
     * @param staysOpen selects the idle streams that keep their buffers. On a full disk, a new stream would get sparse
     *     ones, and writing to those crashes the driver
     */
    ChunkOutbox(
            StreamTransport transport,
            Function<String, CompletableFuture<StreamSession>> handshake,
            long timeoutMs,
            long idleMs,
            Predicate<StreamSession> staysOpen) {
        this.staysOpen = staysOpen;
        this.idleMs = idleMs;
        this.transport = transport;
        this.handshake = handshake;
        this.timeoutMs = timeoutMs;
    }

    /** Completes when the chunks are handed to the network. They can still be lost if the stream breaks. */
    CompletableFuture<Void> send(String peer, long requestId, List<StoredChunk> chunks) {
        Route route = routes.computeIfAbsent(peer, Route::new);
        try {
            return CompletableFuture.runAsync(() -> route.send(requestId, chunks), route.lane);
        } catch (RejectedExecutionException e) {
            return CompletableFuture.failedFuture(
                    new ChunkTransferException("cannot send chunks to host " + peer + ": its send queue is full", e));
        }
    }

    /** Like {@link #send}, for chunks that the host has requested. */
    CompletableFuture<Void> reply(String peer, long requestId, List<StoredChunk> chunks) {
        AtomicInteger replies = routes.computeIfAbsent(peer, Route::new).replies;
        replies.incrementAndGet();
        return send(peer, requestId, chunks).whenComplete((sent, failure) -> replies.decrementAndGet());
    }

    /** Returns the number of unsent replies to a host. Writes do not count, or they would starve that host's reads. */
    int pendingReplies(String peer) {
        Route route = routes.get(peer);
        return route == null ? 0 : route.replies.get();
    }

    @Override
    public void close() {
        for (Route route : routes.values()) {
            route.lane.shutdownNow();
            if (route.lane.shutdownAndWait(STOP_MS)) {
                route.drop();
            }
        }
    }

    private final class Route {
        private final String peer;
        private final Lane lane;
        private final AtomicInteger replies = new AtomicInteger();
        private final ChunkFrame frame = new ChunkFrame();
        private StreamSender sender;
        private boolean used;

        Route(String peer) {
            this.peer = peer;
            this.lane = Background.shared().lane("chunk-out-" + peer, 1, QUEUED_REQUESTS);
            lane.every(idleMs, "closing an idle chunk stream", this::closeIfIdle);
        }

        private void closeIfIdle() {
            if (sender != null && !used && !staysOpen.test(sender.session())) {
                try {
                    // Without the end, the receiver would fail the requests that it has started since.
                    sender.finish(timeoutMs);
                } catch (StreamException e) {
                    LOG.debug("the idle chunk stream to host {} was already broken: {}", peer, e.getMessage());
                }
                drop();
            }
            used = false;
        }

        void send(long requestId, List<StoredChunk> chunks) {
            used = true;
            boolean reused = sender != null;
            try {
                sendAll(requestId, chunks);
            } catch (StreamException e) {
                drop();
                if (!reused) {
                    throw e;
                }
                // The receiver may have restarted since the stream was opened. It ignores duplicates.
                sendAll(requestId, chunks);
            }
        }

        private void sendAll(long requestId, List<StoredChunk> chunks) {
            if (sender == null) {
                sender = transport.openSender(session());
                sender.awaitConnected(timeoutMs);
            }
            for (StoredChunk chunk : chunks) {
                frame.of(requestId, chunk);
                sender.send(frame.length(), frame, timeoutMs);
            }
        }

        private StreamSession session() {
            try {
                return handshake.apply(peer).join();
            } catch (CompletionException e) {
                throw new ChunkTransferException(
                        "host " + peer + " did not open a stream: " + Causes.text(e), Causes.of(e));
            }
        }

        private void drop() {
            if (sender != null) {
                sender.close();
                sender = null;
            }
        }
    }
}
