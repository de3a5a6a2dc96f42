package dev.stardust.ops.api;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.EventStream;
import io.javalin.http.Context;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes event streams to HTTP clients as server-sent events. Each stream has its own thread and no queue, so a slow
 * client delays only itself. The server's idle timeout disconnects a client that stops reading.
 */
final class EventStreamWriter implements AutoCloseable {
    static final int MAX_STREAMS = 64;

    private static final Logger LOG = LoggerFactory.getLogger(EventStreamWriter.class);

    private final Lane threads = Background.shared().lane("event-stream", MAX_STREAMS, 0);

    /** Starts writing. The result completes when the stream is closed. */
    CompletableFuture<Void> write(Context ctx, EventStream stream) {
        try {
            return CompletableFuture.runAsync(() -> copy(stream, ctx.res()), threads);
        } catch (RejectedExecutionException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "this node is already serving " + MAX_STREAMS
                            + " event streams, which is the limit: connect to another node, or poll GET /events");
        }
    }

    private static void copy(EventStream stream, HttpServletResponse response) {
        response.setContentType(EventStream.TYPE);
        response.setHeader("Cache-Control", "no-store");
        response.setHeader("Connection", "close");
        response.setHeader("X-Accel-Buffering", "no"); // Keeps nginx from delaying the events.
        try {
            OutputStream out = response.getOutputStream();
            while (!Thread.currentThread().isInterrupted()) {
                for (EventStream.Message message : stream.next()) {
                    String text =
                            "event: " + EventStream.NAMES.get(message.data().getClass())
                                    + "\ndata: " + Api.JSON.writeValueAsString(message.data())
                                    + "\nid: " + message.cursor() + "\n\n";
                    out.write(text.getBytes(StandardCharsets.UTF_8));
                }
                out.flush();
            }
        } catch (IOException | ClusterException e) {
            // The client has disconnected, or the node has left its cluster. A client that reconnects gets the cause.
            LOG.debug("closed an event stream", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        threads.shutdownNow();
    }
}
