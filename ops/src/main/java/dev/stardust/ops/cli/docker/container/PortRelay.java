package dev.stardust.ops.cli.docker.container;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.guest.ApiAgentSessions;
import dev.stardust.ops.tools.ssh.PortForwarder;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Listens on the published ports of a container on this machine, and relays their connections to its guest. */
final class PortRelay implements Closeable {
    private static final Logger LOG = LoggerFactory.getLogger(PortRelay.class);
    private static final Pattern GUEST_PORT = Pattern.compile("([0-9]{1,5})(?:/(tcp|udp|sctp))?");
    private static final String LOOPBACK = "127.0.0.1";
    private static final int MAX_PORT = 65_535;
    private static final int BACKLOG = 1_024;

    private final ApiClient client;
    private final Container container;
    private final Map<Container.Port, ServerSocket> listeners = new LinkedHashMap<>();

    /** Guarded by this. */
    private CompletableFuture<PortForwarder> forwarder;

    private boolean closed;

    /** Binds the ports, and records them in the container. Connections wait until {@link #open}. */
    static PortRelay bind(ApiClient client, Container container, List<Container.Port> wanted) throws IOException {
        PortRelay relay = new PortRelay(client, container, wanted);
        container.listener = relay;
        container.ports = List.copyOf(relay.listeners.keySet());
        container.lastPorts = container.ports;
        return relay;
    }

    private PortRelay(ApiClient client, Container container, List<Container.Port> wanted) throws IOException {
        this.client = client;
        this.container = container;
        for (Container.Port port : wanted) {
            try {
                ServerSocket listener =
                        new ServerSocket(port.hostPort(), BACKLOG, InetAddress.getByName(port.address()));
                listeners.put(new Container.Port(port.address(), listener.getLocalPort(), port.guestPort()), listener);
            } catch (IOException e) {
                close();
                throw new IOException(
                        "Bind for " + port.address() + ":" + port.hostPort()
                                + " failed: port is already allocated, or not available (" + e.getMessage() + ")",
                        e);
            }
        }
    }

    /** Fails for a port that cannot be published, and returns a warning for each that {@code -P} leaves out. */
    static List<String> check(Container container) {
        var unused = wantedBy(container);
        return Json.keys(container.config.path("ExposedPorts")).stream()
                .filter(port -> container.hostConfig.path("PublishAllPorts").asBoolean() && !isTcp(port))
                .map(port -> "port " + port + " is not published: Stardust's Docker API relays only TCP")
                .toList();
    }

    /** Returns the ports that a container publishes. Host port 0 means any. */
    static List<Container.Port> wantedBy(Container container) {
        List<Container.Port> wanted = new ArrayList<>();
        container.hostConfig.path("PortBindings").properties().forEach(port -> port.getValue()
                .forEach(binding -> {
                    if (!isTcp(port.getKey())) {
                        throw DockerException.unsupported(
                                "publishing the port " + port.getKey(), "only TCP ports are relayed");
                    }
                    String address = binding.path("HostIp").asText("");
                    String host = binding.path("HostPort").asText("");
                    if (!host.matches("[0-9]{0,5}") || !address.matches("|[0-9.]{7,15}|[0-9a-fA-F]*:[0-9a-fA-F:.]+")) {
                        throw DockerException.unsupported(
                                "publishing a port at '" + address + ":" + host + "'",
                                "name an IP address and one port, or none for a free one");
                    }
                    wanted.add(new Container.Port(
                            address.isEmpty() ? LOOPBACK : address, number("0" + host), number(port.getKey())));
                }));
        if (container.hostConfig.path("PublishAllPorts").asBoolean()) {
            exposedBy(container).stream()
                    .filter(port -> wanted.stream().noneMatch(other -> other.guestPort() == port))
                    .forEach(port -> wanted.add(new Container.Port(LOOPBACK, 0, port)));
        }
        return wanted;
    }

    static List<Integer> exposedBy(Container container) {
        return Json.keys(container.config.path("ExposedPorts")).stream()
                .filter(PortRelay::isTcp)
                .map(PortRelay::number)
                .sorted()
                .distinct()
                .toList();
    }

    private static boolean isTcp(String port) {
        Matcher parts = GUEST_PORT.matcher(port);
        if (!parts.matches()) {
            throw DockerException.invalid("invalid port '" + port + "': write a number and a protocol, such as 80/tcp");
        }
        return parts.group(2) == null || parts.group(2).equals("tcp");
    }

    private static int number(String port) {
        int number = Integer.parseInt(port.replace("/tcp", ""));
        if (number > MAX_PORT) {
            throw DockerException.invalid("invalid port " + number + ": the highest is " + MAX_PORT);
        }
        return number;
    }

    /** Takes over a forwarder that is connected to the guest already. Must precede {@link #open}. */
    synchronized void adopt(PortForwarder connected) {
        forwarder = CompletableFuture.completedFuture(connected);
        if (listeners.isEmpty()) {
            closeForwarder();
            forwarder = null;
        }
    }

    /** Waits until the guest can take connections. After a failure, the first connection tries again. */
    void awaitPath() {
        if (!listeners.isEmpty()) {
            forwarder().exceptionally(failure -> null).join();
        }
    }

    /** Starts to relay. The path to the guest is set up at once, so that the first connection does not wait for it. */
    void open() {
        listeners.forEach(
                (port, listener) -> Background.shared().run("docker-port", () -> accept(listener, port.guestPort())));
        if (!listeners.isEmpty()) {
            var unused = forwarder();
        }
    }

    private void accept(ServerSocket listener, int guestPort) {
        while (!listener.isClosed()) {
            try {
                Socket connection = listener.accept();
                Background.shared().run("docker-port", () -> relay(connection, guestPort));
            } catch (IOException e) {
                RetryPolicy.POLL.start().pause(); // The process may be out of descriptors.
            }
        }
    }

    private void relay(Socket connection, int guestPort) {
        try (connection) {
            forwarder().join().forward(connection, guestPort);
        } catch (IOException | CompletionException e) {
            LOG.info("cannot relay a connection to port {} of VM {}: {}", guestPort, container.vm, Causes.text(e));
        }
    }

    /** Replaces a forwarder that has ended, for example with a restart of the guest or its node. */
    private synchronized CompletableFuture<PortForwarder> forwarder() {
        if (closed) {
            return CompletableFuture.failedFuture(new IOException("the container has stopped"));
        }
        if (forwarder == null
                || forwarder.isCompletedExceptionally()
                || (forwarder.isDone() && forwarder.join().failure().isDone())) {
            closeForwarder();
            forwarder = CompletableFuture.supplyAsync(
                    this::reconnect, Background.shared().executor("docker-port"));
        }
        return forwarder;
    }

    static PortForwarder connect(ApiClient client, String vm) throws IOException {
        return new PortForwarder(new ApiAgentSessions(client, vm), warning -> LOG.debug("VM {}: {}", vm, warning));
    }

    private PortForwarder reconnect() {
        try {
            return connect(client, container.vm);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void closeForwarder() {
        if (forwarder != null) {
            var unused = forwarder.thenAcceptAsync(
                    ended -> {
                        try {
                            ended.close();
                        } catch (IOException e) {
                            throw new UncheckedIOException(e);
                        }
                    },
                    Background.shared().executor("docker-port"));
        }
    }

    @Override
    public synchronized void close() throws IOException {
        closed = true;
        closeForwarder();
        for (ServerSocket listener : listeners.values()) {
            listener.close();
        }
    }
}
