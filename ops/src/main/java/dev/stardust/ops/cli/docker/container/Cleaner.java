package dev.stardust.ops.cli.docker.container;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.ops.apiclient.SocketOwners;
import dev.stardust.ops.cli.docker.http.Filters;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.apache.commons.io.input.BoundedInputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stands in for Ryuk, the container that removes a Testcontainers session's objects. Clients send filters and stay connected.
 * The matching objects are removed once no client has been connected for a while.
 */
final class Cleaner implements Closeable {
    static final int GUEST_PORT = 8080;

    private static final Logger LOG = LoggerFactory.getLogger(Cleaner.class);
    private static final long FIRST_CLIENT_MS = 60_000;
    private static final int MAX_BYTES = 16 << 20;

    private final ServerSocket listener = new ServerSocket(0, 0, InetAddress.getLoopbackAddress());
    private final Lane timer = Background.shared().lane("docker-cleaner");
    private final Set<Filters> filters = ConcurrentHashMap.newKeySet();
    private final long graceMs;
    private final Consumer<Set<Filters>> sweep;
    private int clients;
    private Lane.Scheduled due;

    Cleaner(long graceMs, Consumer<Set<Filters>> sweep) throws IOException {
        this.graceMs = graceMs;
        this.sweep = sweep;
        schedule(FIRST_CLIENT_MS);
        Background.shared().run("docker-cleaner", this::accept);
    }

    Container.Port port() {
        return new Container.Port(listener.getInetAddress().getHostAddress(), listener.getLocalPort(), GUEST_PORT);
    }

    Set<Filters> filters() {
        return Set.copyOf(filters);
    }

    private void accept() {
        try {
            while (true) {
                Socket client = listener.accept();
                Background.shared().run("docker-cleaner", () -> serve(client));
            }
        } catch (IOException e) {
            LOG.debug("the cleaner has stopped listening", e);
        }
    }

    private void serve(Socket client) {
        try (client) {
            // Every user can connect to loopback, but only the gateway's may remove its containers.
            if (SocketOwners.areKnown()
                    && !SocketOwners.find(client.getPort(), client.getLocalPort())
                            .equals(Set.of(Integer.toUnsignedLong(ProcessUser.id())))) {
                return;
            }
            count(1);
            try {
                InputStream limited = BoundedInputStream.builder()
                        .setInputStream(client.getInputStream())
                        .setMaxCount(MAX_BYTES)
                        .get();
                BufferedReader lines = new BufferedReader(new InputStreamReader(limited, StandardCharsets.UTF_8));
                for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                    if (!line.isBlank()) {
                        filters.add(parse(line));
                        client.getOutputStream().write("ACK\n".getBytes(StandardCharsets.US_ASCII));
                    }
                }
            } finally {
                count(-1);
            }
        } catch (IOException | IllegalArgumentException e) {
            LOG.info("a client of the cleaner has failed: {}", e.getMessage());
        }
    }

    /** A filter that the gateway would ignore must not widen the removal. */
    static Filters parse(String line) {
        Map<String, List<String>> values = new HashMap<>();
        for (String pair : line.strip().split("&", -1)) {
            String[] parts = pair.split("=", 2);
            if (parts.length < 2 || !parts[0].equals("label") || parts[1].isEmpty()) {
                throw new IllegalArgumentException("the cleaner supports only filters by label");
            }
            values.computeIfAbsent(parts[0], key -> new ArrayList<>())
                    .add(URLDecoder.decode(parts[1], StandardCharsets.UTF_8));
        }
        return new Filters(values);
    }

    private synchronized void count(int change) {
        clients += change;
        due.cancel();
        if (clients == 0) {
            schedule(filters.isEmpty() ? FIRST_CLIENT_MS : graceMs);
        }
    }

    private synchronized void schedule(long delayMs) {
        due = timer.after(delayMs, () -> {
            if (closeIfIdle()) {
                sweep.accept(filters());
            }
        });
    }

    private synchronized boolean closeIfIdle() {
        if (clients == 0) {
            close();
        }
        return clients == 0;
    }

    @Override
    public void close() {
        timer.shutdown();
        try {
            listener.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
