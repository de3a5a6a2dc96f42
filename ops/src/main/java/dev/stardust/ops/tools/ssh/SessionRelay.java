package dev.stardust.ops.tools.ssh;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.tools.ssh.AgentSessions.Session;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletionStage;

/** Relays each connection through a session of its own, for a guest that still runs the agent of 0.4, which has no {@link Tunnel}. */
record SessionRelay(GuestLogin login) implements Relay {
    /** Leaves most of a host's 256 sessions to other users. */
    private static final int MAX_CONNECTIONS = 64;

    private static final int READ_BYTES = 1 << 20;

    @Override
    public int maxConnections() {
        return MAX_CONNECTIONS;
    }

    @Override
    public CompletionStage<String> lost() {
        return login.lost();
    }

    @Override
    public void relay(Socket client, int guestPort) throws IOException {
        try (client;
                GuestStream stream = login.connect(List.of("localhost", Integer.toString(guestPort)))) {
            copy(client, stream);
        }
    }

    /** Passes a reset on, so that the client does not take a broken transfer for complete. */
    private static void copy(Socket client, GuestStream stream) throws IOException {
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
}
