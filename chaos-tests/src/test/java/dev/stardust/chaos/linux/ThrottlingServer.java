package dev.stardust.chaos.linux;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** An HTTP server for range requests that throttles one part of a file to a byte per second until it is released. */
final class ThrottlingServer implements AutoCloseable {
    private static final int HELD_BYTES = 1_000;

    private final byte[] file;
    private final int heldAt;
    private final CountDownLatch held = new CountDownLatch(1);
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final HttpServer server;

    ThrottlingServer(byte[] file, int heldAt) throws IOException {
        this.file = file;
        this.heldAt = heldAt;
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(threads);
        server.createContext("/", this::answer);
        server.start();
    }

    String address() {
        return "http://127.0.0.1:" + server.getAddress().getPort() + "/vm.smolmachine";
    }

    void letGo() {
        held.countDown();
    }

    private void answer(HttpExchange http) throws IOException {
        try (http) {
            String[] range = http.getRequestHeaders().getFirst("Range").split("[=-]");
            int from = Integer.parseInt(range[1]);
            int to = Math.min(Integer.parseInt(range[2]), file.length - 1);
            if (from < heldAt) {
                to = Math.min(to, heldAt - 1);
            } else if (from < heldAt + HELD_BYTES && !held.await(1, TimeUnit.SECONDS)) {
                to = from;
            }
            http.getResponseHeaders().add("Content-Range", "bytes " + from + "-" + to + "/" + file.length);
            http.getResponseHeaders().add("Connection", "close"); // Otherwise each response waits for a delayed ACK.
            http.sendResponseHeaders(206, to - from + 1L);
            http.getResponseBody().write(file, from, to - from + 1);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        server.stop(0);
        threads.shutdownNow();
    }
}
