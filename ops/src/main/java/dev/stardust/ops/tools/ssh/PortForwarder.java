package dev.stardust.ops.tools.ssh;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.tools.ssh.AgentSessions.Session;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;

/** Forwards TCP connections from ports of this machine to the loopback interface of a guest. */
public final class PortForwarder implements AutoCloseable {
    /** Leaves most of a host's 256 sessions to other users. Further connections wait. */
    private static final int MAX_CONNECTIONS = 64;

    private static final int BACKLOG = 256;
    private static final int READ_BYTES = 1 << 20;

    private final GuestLogin login;
    private final Consumer<String> warnings;
    private final List<ServerSocket> listeners = new ArrayList<>();
    private final Semaphore slots = new Semaphore(MAX_CONNECTIONS);
    private final CompletableFuture<String> failure = new CompletableFuture<>();

    /**
     * Connects to the guest.
     *
     * @param warnings receives the reason for each connection that cannot be opened
     */
    public PortForwarder(AgentSessions agent, Consumer<String> warnings) throws IOException {
        this.login = GuestLogin.open(agent, "0");
        this.warnings = warnings;
        var unused = login.lost().thenAccept(failure::complete);
    }

    /** Starts to forward a port, and returns the local port's number. */
    public int listen(InetAddress address, PortForward forward) throws IOException {
        ServerSocket listener = new ServerSocket();
        listeners.add(listener);
        try {
            listener.bind(new InetSocketAddress(address, forward.localPort()), BACKLOG);
        } catch (IOException e) {
            throw new IOException(
                    "cannot listen on port " + forward.localPort() + " of " + address.getHostAddress() + ": "
                            + e.getMessage() + ". Choose another port, or use :" + forward.guestPort()
                            + " for any free port",
                    e);
        }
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

    /** Relays one connection that the caller has accepted, until it ends. */
    public void forward(Socket client, int guestPort) {
        slots.acquireUninterruptibly();
        forwardInSlot(client, guestPort);
    }

    private void forwardInSlot(Socket client, int guestPort) {
        try (client;
                GuestStream stream = login.connect(List.of("localhost", Integer.toString(guestPort)))) {
            relay(client, stream);
        } catch (IOException e) {
            warnings.accept(e.getMessage());
        } finally {
            slots.release();
        }
    }

    /** Passes a reset on, so that the client does not take a broken transfer for complete. */
    private static void relay(Socket client, GuestStream stream) throws IOException {
        client.setTcpNoDelay(true);
        Background.shared().run("port-forward", () -> send(client, stream));
        try {
            stream.copyTo(client.getOutputStream());
            client.shutdownOutput();
            var unused = stream.awaitExit();
        } catch (IOException e) {
            client.setSoLinger(true, 0);
        }
    }

    private static void send(Socket client, GuestStream stream) {
        Session session = stream.session();
        byte[] buffer = new byte[READ_BYTES];
        try {
            InputStream in = client.getInputStream();
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                session.write(Arrays.copyOf(buffer, n));
            }
            session.endInput();
        } catch (IOException e) {
            stream.close();
        }
    }

    @Override
    public void close() throws IOException {
        try (login) {
            for (ServerSocket listener : listeners) {
                listener.close();
            }
        }
    }
}
