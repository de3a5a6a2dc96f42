package dev.stardust.chunk.registry.published;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The server accepts every upload, and responds to other requests like a public bucket that lacks the file. */
class WebSiteTest {
    private final Queue<Integer> statuses = new ConcurrentLinkedQueue<>();
    private final Map<String, String> caching = new ConcurrentHashMap<>();
    private final Set<String> agents = ConcurrentHashMap.newKeySet();
    private HttpServer server;
    private Repository repository;
    private ImageAddress address;

    @BeforeEach
    void start() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", http -> {
            agents.add(http.getRequestHeaders().getFirst("User-Agent"));
            boolean upload = http.getRequestMethod().equals("PUT");
            if (upload) {
                http.getRequestBody().readAllBytes();
                caching.put(
                        http.getRequestURI().getPath().substring(1),
                        http.getRequestHeaders().getFirst("Cache-Control"));
            }
            http.getResponseHeaders().set("Connection", "close");
            http.sendResponseHeaders(!statuses.isEmpty() ? statuses.remove() : upload ? 201 : 403, -1);
            http.close();
        });
        server.start();
        String url = "http://127.0.0.1:" + server.getAddress().getPort();
        repository = new Repository(new WebSite(url, new HttpAccess(Map.of(), null), null), 0);
        address = new ImageAddress(url, "app", null);
    }

    @AfterEach
    void stop() {
        server.stop(0);
    }

    @Test
    void aPushLetsCachesKeepOnlyImmutableFiles() throws IOException {
        BlobRef blob = repository.putBlob(new byte[] {1});
        repository.publish(new NameFile("app", blob.hash()));

        assertEquals(
                Map.of(
                        blob.path(),
                        "public, max-age=31536000, immutable",
                        "names/app.json",
                        "no-cache",
                        "recent.json",
                        "no-cache"),
                caching);
        assertEquals(Set.of("stardust"), agents);
    }

    @Test
    void aServerWithoutValidRangesSuppliesTheWholeFile() throws IOException {
        byte[] file = {1, 2, 3, 4};
        server.createContext("/pack", http -> {
            http.sendResponseHeaders(http.getRequestHeaders().containsKey("Range") ? 206 : 200, file.length);
            http.getResponseBody().write(file);
            http.close();
        });
        Site site = new WebSite(address.location(), new HttpAccess(Map.of(), null), null);
        assertEquals(Optional.of(new Site.Part(0, ByteBuffer.wrap(file))), site.read("pack", 2, 1));
    }

    @Test
    void aBucketGetsTheSameHeadersAndRetries() throws IOException {
        Map<String, String> environment = Map.of("AWS_ACCESS_KEY_ID", "ann", "AWS_SECRET_ACCESS_KEY", "secret");
        statuses.addAll(List.of(522, 200));
        try (Site site = Site.open("s3://images?endpoint=" + address.location(), environment, null)) {
            site.write("names/app.json", new byte[1]);
        }
        assertEquals(Map.of("images/names/app.json", "no-cache"), caching);
        assertTrue(agents.stream().allMatch(agent -> agent.startsWith("stardust")), agents::toString);
    }

    @Test
    void aDenialIsNotReportedAsAMissingImage() throws IOException {
        String message = assertThrows(DistributionException.class, () -> repository.resolve(address))
                .getMessage();
        assertTrue(message.contains("denied access") && message.contains("403"), message);
        assertEquals(
                null,
                repository.resolve(address.pinnedTo(Blake3.hash(new byte[1]))).signer());
    }

    @Test
    void retriesWhileACdnCannotReachItsOrigin() {
        statuses.addAll(List.of(520, 521, 522, 523, 524, 404));
        assertEquals(
                ErrorCode.NOT_FOUND,
                assertThrows(ClusterException.class, () -> repository.resolve(address))
                        .code());
    }
}
