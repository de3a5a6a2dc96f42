package dev.stardust.chaos.linux;

import dev.stardust.cluster.background.Background;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** Forwards TCP connections to a test node on loopback, and records both directions. */
final class RecordingRelay implements AutoCloseable {
    private final ServerSocket server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final List<ByteArrayOutputStream> recordings = new CopyOnWriteArrayList<>();

    RecordingRelay(int port) throws IOException {
        untilClosed(() -> {
            while (!server.isClosed()) {
                Socket client = server.accept();
                Socket node = new Socket(InetAddress.getLoopbackAddress(), port);
                untilClosed(() -> copy(client, node));
                untilClosed(() -> copy(node, client));
            }
        });
    }

    private interface SocketWork {
        void run() throws IOException;
    }

    private static void untilClosed(SocketWork work) {
        Runnable task = () -> {
            try {
                work.run();
            } catch (IOException e) {
                // The socket was closed. If that was too early, the client reports it.
            }
        };
        Background.shared().run("relay", task);
    }

    private void copy(Socket from, Socket to) throws IOException {
        ByteArrayOutputStream recording = new ByteArrayOutputStream();
        recordings.add(recording);
        byte[] buffer = new byte[1 << 16];
        try (from;
                to) {
            to.setTcpNoDelay(true);
            int length;
            while ((length = from.getInputStream().read(buffer)) >= 0) {
                recording.write(buffer, 0, length);
                to.getOutputStream().write(buffer, 0, length);
            }
        }
    }

    String address() {
        return "127.0.0.1:" + server.getLocalPort();
    }

    /** Returns whether the traffic contains these ISO 8859-1 characters. */
    boolean saw(String text) {
        return recordings.stream()
                .anyMatch(bytes -> bytes.toString(StandardCharsets.ISO_8859_1).contains(text));
    }

    @Override
    public void close() throws IOException {
        server.close();
    }
}
