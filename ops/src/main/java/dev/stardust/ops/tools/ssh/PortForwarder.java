package dev.stardust.ops.tools.ssh;

import dev.stardust.cluster.background.Background;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;

/** Forwards TCP connections from ports of this machine to the servers of a guest, on any of its addresses. Thread-safe. */
public final class PortForwarder implements AutoCloseable {
    static final int BACKLOG = 1024;

    private final GuestLogin login;
    private final Relay relay;
    private final Consumer<String> warnings;
    private final Set<ServerSocket> listeners = ConcurrentHashMap.newKeySet();
    private final Set<Socket> clients = ConcurrentHashMap.newKeySet();
    private final Semaphore slots;
    private final CompletableFuture<String> failure = new CompletableFuture<>();
    private volatile boolean closed;

    /**
     * Connects to the guest, whose command may be held. Waits until the guest has booted.
     *
     * @param warnings receives the reason for each connection that cannot be opened, and must not block
     */
    public PortForwarder(AgentSessions agent, Consumer<String> warnings) throws IOException {
        this.login = new GuestLogin(agent, "0");
        this.warnings = warnings;
        try {
            relay = openRelay(login, agent, warnings);
        } catch (IOException e) {
            login.close();
            throw e;
        }
        slots = new Semaphore(relay.maxConnections());
        var unused = relay.lost().thenAccept(failure::complete);
    }

    private static Relay openRelay(GuestLogin login, AgentSessions agent, Consumer<String> warnings)
            throws IOException {
        try {
            return new Tunnel(login.openStream("tunnel", List.of()), agent, warnings);
        } catch (GuestStream.UnknownServiceException e) {
            login.hold();
            return new SessionRelay(login);
        }
    }

    /** Starts to forward a port, and returns the local port's number. */
    public int listen(InetAddress address, PortForward forward) throws IOException {
        ServerSocket listener = new ServerSocket();
        try {
            listener.bind(new InetSocketAddress(address, forward.localPort()), BACKLOG);
        } catch (IOException e) {
            listener.close();
            throw new IOException(
                    "cannot listen on port " + forward.localPort() + " of " + address.getHostAddress() + ": "
                            + e.getMessage() + ". Choose another port, or use :" + forward.guestPort()
                            + " for any free port",
                    e);
        }
        listeners.add(listener);
        Background.shared().run("port-forward", () -> accept(listener, forward.guestPort()));
        return listener.getLocalPort();
    }

    /** Completes with the reason when forwarding no longer works, for example because the VM has stopped. */
    public CompletableFuture<String> failure() {
        return failure;
    }

    private void accept(ServerSocket listener, int guestPort) {
        try {
            while (true) {
                Socket client = listener.accept();
                slots.acquireUninterruptibly();
                Background.shared().run("port-forward", () -> forwardInSlot(client, guestPort));
            }
        } catch (IOException e) {
            failure.complete("cannot accept connections on port " + listener.getLocalPort() + ": " + e.getMessage());
        }
    }

    /** Relays one connection that the caller has accepted, until it ends, and closes it. */
    public void forward(Socket client, int guestPort) {
        slots.acquireUninterruptibly();
        forwardInSlot(client, guestPort);
    }

    private void forwardInSlot(Socket client, int guestPort) {
        clients.add(client);
        try {
            if (closed) {
                reset(client);
            } else {
                relay.relay(client, guestPort);
            }
        } catch (IOException e) {
            warnings.accept(e.getMessage());
        } finally {
            clients.remove(client);
            slots.release();
        }
    }

    /** A client must not take a broken transfer for complete. */
    private static void reset(Socket client) {
        try (client) {
            client.setSoLinger(true, 0);
        } catch (IOException alreadyClosed) {
            // Nothing is left to reset.
        }
    }

    /** Frees the ports, and resets the open connections. */
    @Override
    public void close() throws IOException {
        closed = true;
        failure.complete("the port forwarder was closed");
        try (login) {
            clients.forEach(PortForwarder::reset);
            for (ServerSocket listener : listeners) {
                listener.close();
            }
        }
    }
}
