package dev.stardust.ops.cli.docker.image;

import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Exchange;
import java.io.IOException;
import java.io.OutputStream;
import java.util.Map;

/**
 * The stream of JSON messages that responds to a pull, a push, a load or a build. The response starts with the first
 * message, so an earlier failure gets its HTTP status. Thread-safe.
 */
final class Messages {
    /** The work of a request. */
    interface Work {
        void run(Messages messages) throws IOException;
    }

    private final Exchange exchange;
    private OutputStream out;
    private boolean abandoned;

    private Messages(Exchange exchange) {
        this.exchange = exchange;
    }

    /** Runs the work, and reports its failure in the stream once that has started. */
    static void respond(Exchange exchange, Work work) throws IOException {
        Messages messages = new Messages(exchange);
        try {
            work.run(messages);
        } catch (IOException | RuntimeException e) {
            if (!messages.hasStarted()) {
                throw e;
            }
            String text = DockerException.of(e).getMessage();
            messages.send(Map.of("error", text, "errorDetail", Map.of("message", text)));
        }
    }

    synchronized boolean hasStarted() {
        return out != null;
    }

    /** Drops the message if the client has disconnected, so that the work can still record or undo its effects. */
    synchronized void send(Object message) {
        try {
            if (!abandoned) {
                out = out != null ? out : exchange.stream("application/json");
                Exchange.line(out, message);
                out.flush();
            }
        } catch (IOException e) {
            abandoned = true;
        }
    }

    void status(String text) {
        send(Map.of("status", text));
    }

    void print(String text) {
        send(Map.of("stream", text));
    }

    /** Only for a request whose body has been read. */
    synchronized boolean isAbandoned() {
        abandoned = abandoned || exchange.isAbandoned();
        return abandoned;
    }
}
