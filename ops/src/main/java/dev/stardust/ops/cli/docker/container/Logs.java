package dev.stardust.ops.cli.docker.container;

import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Frames;
import dev.stardust.ops.cli.vm.VmLog;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;

/** Serves the log of a container. After a warm start, it begins with the log of the snapshot's VM. */
record Logs(ApiClient client, WarmStarts warm) {
    /** A client that waits for a line gets it quickly, and one that follows a quiet log costs little. */
    private static final RetryPolicy FOLLOW = RetryPolicy.everyMs(10).growing(1.1, Duration.ofMillis(250));

    void serve(Exchange exchange, Container container) throws IOException {
        container.followers.incrementAndGet();
        try {
            write(exchange, container);
        } finally {
            container.followers.decrementAndGet();
        }
    }

    private void write(Exchange exchange, Container container) throws IOException {
        if (!exchange.flag("stdout") && !exchange.flag("stderr")) {
            throw DockerException.invalid("Bad parameters: you must choose at least one stream");
        }
        if (exchange.time("until").isPresent()) {
            throw DockerException.unsupported("logs --until", "use --timestamps, and cut the output");
        }
        int tail = exchange.query("tail").equals("all") ? -1 : Math.max(-1, exchange.number("tail", -1));
        Optional<Instant> since = exchange.time("since");
        boolean terminal = container.hasTerminal();
        OutputStream body = exchange.buffered(Frames.contentType(terminal));
        OutputStream out = Frames.of(body, Frames.STDOUT, terminal, exchange.flag("stdout"));
        OutputStream errors = Frames.of(body, Frames.STDERR, terminal, exchange.flag("stderr"));
        CompletableFuture<Integer> exit = container.nextExit;
        boolean follows = exchange.flag("follow") && container.active();
        Reader reader = reader(container, since, exchange.flag("timestamps"), tail);
        reader.write(out, errors);
        for (Retry retry = FOLLOW.start(); follows && !exchange.isAbandoned(); ) {
            body.flush();
            retry.pause();
            follows = !exit.isDone();
            try {
                if (reader.write(out, errors)) {
                    retry = FOLLOW.start();
                }
            } catch (CliException e) {
                // The node may be restarting, or the VM may be changing hosts.

                if (e.isPermanent() || !(follows || container.removal.isDone())) {
                    throw e;
                }
            }
        }
    }

    void writeAll(Container container, OutputStream out, OutputStream errors) throws IOException {
        reader(container, Optional.empty(), false, -1).write(out, errors);
    }

    private interface Reader {
        /** Writes the output since the last call, and returns whether there was any. */
        boolean write(OutputStream out, OutputStream errors) throws IOException;
    }

    private Reader reader(Container container, Optional<Instant> since, boolean timed, int tail) throws IOException {
        if (!container.provisioned || container.status == Container.Status.created) {
            AtomicBoolean pending = new AtomicBoolean(container.runsCleaner() && container.active());
            return (out, errors) -> {
                boolean any = pending.getAndSet(false);
                out.write((any ? "Started\n" : "").getBytes(StandardCharsets.UTF_8));
                return any;
            };
        }
        List<VmLog.Piece> replayed = container.resumedAt == null
                        || since.filter(Instant.parse(container.resumedAt)::isBefore)
                                .isPresent()
                ? List.of()
                : warm.logOf(container).stream()
                        .map(piece -> timed
                                ? new VmLog.Piece(
                                        piece.errors(), piece.text().replaceAll("(?md)^", container.resumedAt + " "))
                                : piece)
                        .toList();
        VmLog log = new VmLog(
                        client,
                        container.vm,
                        new VmLog.Selection(since.map(Instant::toEpochMilli).orElse(null), timed, false),
                        tail)
                .startingWith(replayed);
        return (out, errors) -> {
            AtomicBoolean any = new AtomicBoolean();
            log.read(piece -> {
                any.set(true);
                writeLines(piece, piece.errors() ? errors : out);
            });
            return any.get();
        };
    }

    /** Clients take each frame for one line. */
    private static void writeLines(VmLog.Piece piece, OutputStream out) {
        try {
            for (String line : piece.text().split("(?<=\n)")) {
                out.write(line.getBytes(StandardCharsets.ISO_8859_1));
            }
        } catch (IOException e) {
            throw new DockerException(500, "the client has disconnected");
        }
    }
}
