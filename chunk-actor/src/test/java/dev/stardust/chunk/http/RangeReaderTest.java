package dev.stardust.chunk.http;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import dev.stardust.chunk.http.RangeException.Reason;
import dev.stardust.cluster.protocol.ClusterException;
import java.io.EOFException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;

@Timeout(60)
class RangeReaderTest {
    private static final byte[] BODY = {1, 2, 3, 4};

    private final List<HttpServer> servers = new ArrayList<>();
    /** The {@code Range} and {@code Authorization} headers of each request. */
    private final List<String> requests = new CopyOnWriteArrayList<>();

    private volatile HttpHandler handler;
    private RangeReader reader;

    @BeforeEach
    void start() throws IOException {
        URI url = serve(http -> handler.handle(http));
        WebClient web = new WebClient(new HttpAccess(Map.of(), null), url, "Bearer token");
        reader = new RangeReader(headers -> web.send("GET", url, headers));
    }

    @AfterEach
    void stop() {
        servers.forEach(server -> server.stop(0));
    }

    private URI serve(HttpHandler respond) throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", http -> {
            requests.add(http.getRequestHeaders().getFirst("Range") + " "
                    + http.getRequestHeaders().getFirst("Authorization"));
            http.getResponseHeaders().set("Connection", "close");
            try (http) {
                respond.handle(http);
            }
        });
        server.start();
        servers.add(server);
        return URI.create("http://127.0.0.1:" + server.getAddress().getPort() + "/file");
    }

    private static HttpHandler responding(int status, Map<String, String> headers) {
        return http -> {
            headers.forEach(http.getResponseHeaders()::set);
            http.sendResponseHeaders(status, 0);
            http.getResponseBody().write(BODY);
        };
    }

    private static HttpHandler partial(String range, String etag) {
        Map<String, String> headers = new HashMap<>(Map.of("ETag", etag));
        if (!range.isEmpty()) {
            headers.put("Content-Range", range);
        }
        return responding(206, headers);
    }

    private static void endless(HttpExchange http) throws IOException {
        http.sendResponseHeaders(200, 0);
        while (true) {
            http.getResponseBody().write(new byte[4096]);
        }
    }

    private byte[] read(long offset, int length) throws IOException {
        try (RangeReader.Response response = reader.get(offset, length)) {
            return response.bytes(length, received -> {});
        }
    }

    private static void assertRejected(Reason reason, Executable read) {
        assertEquals(reason, assertThrows(RangeException.class, read).reason());
    }

    @Test
    void readsARangeThatMayBeShorterThanRequested() throws IOException {
        handler = partial("bytes 10-13/14", "\"a\"");
        assertArrayEquals(BODY, read(10, 8));
        assertEquals(14, reader.size());
        reader.get(10, RangeReader.TO_END).close();
        assertEquals(List.of("bytes=10-17 Bearer token", "bytes=10- Bearer token"), requests);
    }

    @Test
    void rejectsAWrongOrMissingRange() {
        for (String range :
                List.of("", "bytes 9-12/99", "bytes 10-14/99", "bytes 10-9/99", "bytes */99", "bytes 10-13")) {
            handler = partial(range, "\"a\"");
            assertRejected(Reason.WRONG_RANGE, () -> read(10, 4));
        }
    }

    @Test
    void rejectsAFileWhoseSizeHasChanged() throws IOException {
        handler = partial("bytes 0-3/99", "\"a\"");
        read(0, 4);
        handler = partial("bytes 0-3/98", "\"a\"");
        assertRejected(Reason.CHANGED, () -> read(0, 4));
        handler = partial("bytes 0-3/99", "\"b\"");
        assertArrayEquals(BODY, read(0, 4), "each server behind a load balancer has its own entity tags");
    }

    @Test
    void reportsAnIgnoredRangeAndAnError() throws IOException {
        handler = responding(200, Map.of());
        try (RangeReader.Response response = reader.get(2, 2)) {
            assertTrue(response.hasContent());
            assertEquals(0, response.offset());
            assertArrayEquals(BODY, response.bytes(100, received -> {}));
        }
        handler = responding(416, Map.of());
        try (RangeReader.Response response = reader.get(9, 2)) {
            assertFalse(response.hasContent());
        }
    }

    @Test
    void rejectsATruncatedBody() {
        handler = partial("bytes 0-7/8", "\"a\"");
        assertThrows(EOFException.class, () -> read(0, 8));
    }

    @Test
    void stopsReadingAnEndlessBody() throws IOException {
        handler = RangeReaderTest::endless;
        assertEquals(100, read(0, 100).length);
        AtomicLong copied = new AtomicLong();
        try (RangeReader.Response response = reader.get(0, RangeReader.TO_END)) {
            assertRejected(
                    Reason.TOO_LONG, () -> response.copyTo(100_000, piece -> copied.addAndGet(piece.remaining())));
        }
        assertTrue(copied.get() > 0 && copied.get() <= 100_000, copied::toString);
        assertEquals("null Bearer token", requests.get(1));
    }

    @Test
    void aRedirectKeepsTheRangeAndDropsTheCredentials() throws IOException {
        handler = responding(
                307, Map.of("Location", serve(partial("bytes 4-7/*", "\"a\"")).toString()));
        assertArrayEquals(BODY, read(4, 4));
        assertEquals(List.of("bytes=4-7 Bearer token", "bytes=4-7 null"), requests);
        assertEquals(-1, reader.size());
    }

    @Test
    void refusesARedirectLoop() {
        handler = responding(302, Map.of("Location", "/file"));
        assertThrows(ClusterException.class, () -> read(0, 4));
        assertEquals(6, requests.size());
    }
}
