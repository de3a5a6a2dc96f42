package dev.stardust.ops.api;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.EventStream;
import dev.stardust.ops.resource.EventStream.Message;
import dev.stardust.ops.resource.Upkeep;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class EventStreamWriterTest {
    private final int port = LocalCluster.freePortBase(1);

    private ApiServer serve(EventStream stream) {
        ApiServer server = new ApiServer(
                new Routes().on(Upkeep.EVENT_STREAM, call -> CompletableFuture.completedStage(stream)), "secret");
        server.start("127.0.0.1", port);
        return server;
    }

    /** HTTP/1.0 has no chunked encoding, so the test reads the stream's own bytes. */
    private Socket get(String path) throws IOException {
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setSoTimeout(60_000);
        socket.getOutputStream()
                .write(("GET /v1" + path + " HTTP/1.0\r\nAuthorization: Bearer secret\r\n\r\n")
                        .getBytes(StandardCharsets.UTF_8));
        return socket;
    }

    private static String read(Socket socket, int bytes) throws IOException {
        return new String(socket.getInputStream().readNBytes(bytes), StandardCharsets.UTF_8);
    }

    private String status(String path) {
        try (Socket socket = get(path)) {
            return read(socket, 12).substring(9);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Test
    void limitsStreamsWithoutBlockingOtherRequests() throws IOException {
        List<Socket> clients = new ArrayList<>();
        try (ApiServer server = serve(() -> {
            Thread.sleep(20);
            return List.of(new Message("a:3", new EventStream.Gap("one", "expired", 2L)));
        })) {
            for (int i = 0; i < EventStreamWriter.MAX_STREAMS; i++) {
                clients.add(get("/events/stream"));
            }
            for (Socket client : clients) {
                String text = read(client, 400);
                assertTrue(
                        text.contains(
                                "\r\n\r\nevent: gap\ndata: {\"host\":\"one\",\"reason\":\"expired\",\"missed\":2}\nid: a:3\n\n"),
                        text);
            }
            assertEquals("412", status("/events/stream"));
            assertEquals("200", status("/jobs"));
            clients.get(0).close();
            eventually(
                    "a stream is accepted again", () -> status("/events/stream").equals("200"));
            assertTrue(server.listening());
        } finally {
            for (Socket client : clients) {
                client.close();
            }
        }
    }

    @Test
    @Tag("soak")
    void disconnectsAClientThatStopsReading() throws Exception {
        AtomicInteger producedMib = new AtomicInteger();
        CompletableFuture<Thread> writer = new CompletableFuture<>();
        try (ApiServer server = serve(() -> {
                    writer.complete(Thread.currentThread());
                    producedMib.incrementAndGet();
                    return List.of(new Message("all", new EventStream.Status(List.of("x".repeat(1 << 20)))));
                });
                Socket client = get("/events/stream")) {
            writer.get().join();
            assertTrue(producedMib.get() < 32, "only the socket buffers may fill up: " + producedMib);
            assertTrue(read(client, 32 << 20).length() < (32 << 20));
            assertTrue(server.listening());
        }
    }
}
