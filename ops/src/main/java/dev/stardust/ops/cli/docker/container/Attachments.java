package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Frames;
import dev.stardust.ops.cli.docker.http.RawConnection;
import dev.stardust.ops.cli.terminal.DetachKeys;
import dev.stardust.ops.cli.terminal.SessionClient;
import dev.stardust.ops.resource.Guests;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Connects clients to the main command of a container. */
record Attachments(ApiClient client, Containers containers, Monitor monitor, Logs logs) {
    /** Opens a session for a client. A held guest then loses none of the output. */
    static void connect(ApiClient client, Container container, CompletableFuture<SessionClient> attachment) {
        try {
            SessionClient session = new SessionClient(client, container.vm);
            Map<String, Object> order =
                    new HashMap<>(size(container.hasTerminal(), container.hostConfig.path("ConsoleSize")));
            order.put("stdin", container.config.path("OpenStdin").asBoolean());
            session.begin(order);
            container.terminal = session;
            attachment.complete(session);
        } finally {
            attachment.cancel(false);
        }
    }

    /** Returns the fields of a session for Docker's {@code ConsoleSize}. */
    static Map<String, Object> size(boolean terminal, JsonNode size) {
        return terminal
                ? Map.of(
                        "rows",
                        size.path(0).asInt() > 0 ? size.path(0).asInt() : 24,
                        "columns",
                        size.path(1).asInt() > 0 ? size.path(1).asInt() : 80)
                : Map.of();
    }

    void attach(Exchange exchange, Container container) throws IOException {
        if (container.runsCleaner()) {
            throw DockerException.unsupported("attaching to Testcontainers' cleaner", "read its log instead");
        }
        boolean streams = exchange.flag("stream");
        CompletableFuture<SessionClient> attachment = new CompletableFuture<>();
        containers.locked(container, () -> {
            if (streams && container.active()) {
                container.requireRunning();
                connect(client, container, attachment);
            } else if (streams) {
                container.attachments.add(attachment);
            }
        });
        try (RawConnection connection = exchange.hijack(container.hasTerminal())) {
            OutputStream out =
                    Frames.of(connection.output(), Frames.STDOUT, container.hasTerminal(), exchange.flag("stdout"));
            OutputStream errors =
                    Frames.of(connection.output(), Frames.STDERR, container.hasTerminal(), exchange.flag("stderr"));
            if (exchange.flag("logs")) {
                logs.writeAll(container, out, errors);
            }
            SessionClient session =
                    streams ? attachment.exceptionally(dismissed -> null).join() : null;
            if (session == null) {
                return;
            }
            if (exchange.flag("stdin") && container.config.path("OpenStdin").asBoolean()) {
                boolean closes = container.config.path("StdinOnce").asBoolean() && !container.hasTerminal();
                session.readFrom(connection.input(), container.hasTerminal() ? new DetachKeys() : null, closes);
            }
            SessionClient.End end = session.writeTo(out, errors, () -> {});
            if (!end.error().isEmpty()) {
                errors.write((end.error() + "\n").getBytes(StandardCharsets.UTF_8));
            }
            if (!session.detached() && !container.hasRestartPolicy()) {
                monitor.awaitExit(container);
            }
        }
    }

    /** A terminal without an attached client keeps its size. */
    void resize(Exchange exchange, Container container) {
        container.requireRunning();
        resize(exchange, container.terminal);
    }

    static void resize(Exchange exchange, SessionClient session) {
        if (session != null) {
            session.quietly(Guests.Input.ofSize(exchange.number("w", 0), exchange.number("h", 0)));
        }
        exchange.status(200);
    }
}
