package dev.stardust.vm.snapshot.bundle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.manifest.Progress;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
class WebBundleTest {
    private final BundleSample cluster = new BundleSample();
    private final AtomicInteger requests = new AtomicInteger();
    private final AtomicInteger sentBytes = new AtomicInteger();
    private HttpServer server;
    private byte[] file;
    private volatile String etag;

    @BeforeEach
    void serve(@TempDir Path directory) throws IOException {
        cluster.pack(directory.resolve("file"), cluster.vm(7, 100, 4_000), null, null);
        file = Files.readAllBytes(directory.resolve("file"));
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", this::answer);
        server.start();
    }

    @AfterEach
    void stop() {
        server.stop(0);
    }

    /** The request path selects the server's behaviour. */
    private void answer(HttpExchange http) throws IOException {
        String how = http.getRequestURI().getPath().substring(1);
        int number = requests.incrementAndGet();
        String[] range = http.getRequestHeaders().getFirst("Range").split("[=-]");
        int from = how.equals("elsewhere") ? 1 : Integer.parseInt(range[1]);
        int to = Math.min(Integer.parseInt(range[2]), file.length - 1);
        to = how.equals("stingy") ? Math.min(to, from + 9_000) : to;
        byte[] part = Arrays.copyOfRange(file, from, to + 1);
        if (how.equals("flipped") && number > 3) {
            part[0] ^= 1;
        }
        int size = file.length + (how.equals("replaced") ? number : 0);
        http.getResponseHeaders().add("Content-Range", "bytes " + from + "-" + to + "/" + size);
        http.getResponseHeaders()
                .add("Location", how.equals("307") ? "file:///x" : address(how.equals("308") ? how : "good"));
        http.getResponseHeaders().add("Connection", "close");
        if (etag != null) {
            http.getResponseHeaders().add("ETag", etag);
        }
        try (http) {
            http.sendResponseHeaders(how.matches("[0-9]+") ? Integer.parseInt(how) : 206, 0);
            sentBytes.addAndGet(part.length);
            http.getResponseBody().write(part, 0, how.equals("broken") && number == 5 ? 0 : part.length);
        }
    }

    private String address(String how) {
        return "http://127.0.0.1:" + server.getAddress().getPort() + "/" + how + "?token=secret";
    }

    private BundleSample unpacked(String how) throws IOException {
        try (BundleFile bundle = BundleFile.open(address(how))) {
            BundleSample other = new BundleSample();
            bundle.contents(null).copy(other, Progress.NONE);
            return other;
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"good", "302", "stingy", "broken"})
    void readsTheBundleInFewRequests(String how) throws IOException {
        assertEquals(cluster.chunks.keySet(), unpacked(how).chunks.keySet());
        assertTrue(requests.get() < cluster.chunks.size() / 3, requests + " requests");
    }

    private Optional<String> identity() throws IOException {
        try (BundleFile bundle = BundleFile.open(address("good"))) {
            return bundle.identity();
        }
    }

    @Test
    void aBundleIsRecognizedOnlyWhileItsEntityTagStays() throws IOException {
        assertEquals(Optional.empty(), identity());
        etag = "\"1\"";
        String first = identity().orElseThrow();
        assertEquals(first, identity().orElseThrow());
        etag = "\"2\"";
        assertNotEquals(first, identity().orElseThrow());
    }

    @Test
    void readsTheDescriptionWithoutFetchingChunks() throws IOException {
        try (BundleFile bundle = BundleFile.open(address("good"))) {
            assertEquals("web", bundle.contents(null).vm().name());
        }
        assertTrue(sentBytes.get() < file.length / 5, sentBytes + " of " + file.length);
    }

    @ParameterizedTest
    @CsvSource({
        "200,does not support range requests",
        "404,returned HTTP 404",
        "307,only HTTPS URLs",
        "308,redirects too many times",
        "503,try again later",
        "elsewhere,wrong byte range",
        "replaced,changed on the server",
        "flipped,is damaged"
    })
    void errorsOmitTheUrlQuery(String how, String words) {
        String why = assertThrows(BundleException.class, () -> unpacked(how)).getMessage();
        assertTrue(why.contains(words) && !why.contains("secret"), why);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "http://",
                "http:///x",
                "http://127.0.0.1:99999/x",
                "http://ann:secret@127.0.0.1/x",
                "http://127.0.0.1/a b"
            })
    void rejectsInvalidUrls(String typed) {
        String why = assertThrows(BundleException.class, () -> BundleFile.open(typed))
                .getMessage();
        assertTrue(why.contains("invalid bundle URL") && !why.contains("secret"), why);
    }

    /** The server stands in for the proxy: it ignores the host in the request line. */
    @Test
    void aBundleIsReadThroughAProxy() throws IOException {
        HttpAccess access = new HttpAccess(
                Map.of("http_proxy", "127.0.0.1:" + server.getAddress().getPort()), null);
        try (BundleFile bundle = BundleFile.open("http://files.invalid/good", access)) {
            assertEquals("web", bundle.contents(null).vm().name());
        }
    }

    @Test
    void aFailedConnectionToAProxyIsRetried() throws IOException {
        AtomicInteger attempts = new AtomicInteger();
        try (ServerSocket proxy = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
            new Thread(() -> {
                        while (!proxy.isClosed()) {
                            try (Socket client = proxy.accept()) {
                                attempts.incrementAndGet();
                                client.getOutputStream()
                                        .write("HTTP/1.1 502 Bad Gateway\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
                                client.getInputStream().readAllBytes();
                            } catch (IOException e) {
                                // The client or the test closed the socket.
                            }
                        }
                    })
                    .start();
            HttpAccess access = new HttpAccess(Map.of("https_proxy", "127.0.0.1:" + proxy.getLocalPort()), null);
            String text = assertThrows(
                            BundleException.class, () -> BundleFile.open("https://files.invalid/good", access))
                    .getMessage();
            assertTrue(text.contains("add files.invalid to NO_PROXY"), text);
        }
        assertEquals(3, attempts.get());
    }
}
