package dev.stardust.chaos.bench.density;

import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;

/** Python's web server in a guest, reached through a loopback port of the host. */
record WebServer(int port) {
    static final int MEMORY_MIB = 512;
    static final String COMMAND = "python3 -m http.server --directory /etc 80";
    private static final int READ_TIMEOUT_MS = 60_000;

    /** QEMU accepts a connection to a booting guest, and then retries it only rarely. */
    private static final int POLL_TIMEOUT_MS = 2_000;

    static WebServer onFreePort() throws IOException {
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return new WebServer(free.getLocalPort());
        }
    }

    String publishedPort() {
        return "127.0.0.1:" + port + ":80";
    }

    void awaitPage() {
        LocalCluster.await("port " + port + " serves a page", DensityNode.TIMEOUT_MS, () -> {
            try {
                fetchPage(POLL_TIMEOUT_MS);
                return true;
            } catch (UncheckedIOException notYet) {
                return false;
            }
        });
    }

    /** Makes exactly one request, and fails unless it returns the page. */
    void fetchPage() {
        fetchPage(READ_TIMEOUT_MS);
    }

    private void fetchPage(int timeoutMs) {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(timeoutMs);
            socket.getOutputStream().write("GET /os-release HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            String response = new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (!response.contains("ID=debian")) {
                throw new IOException("port " + port + " returned '" + response + "'");
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
