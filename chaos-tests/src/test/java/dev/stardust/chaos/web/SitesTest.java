package dev.stardust.chaos.web;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.chaos.s3.FaultProxy;
import dev.stardust.chaos.s3.FaultProxy.Fault;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.registry.published.DistributionException;
import dev.stardust.chunk.registry.published.Download;
import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.chunk.registry.published.ImageChunks;
import dev.stardust.chunk.registry.published.ImageManifest;
import dev.stardust.chunk.registry.published.Publisher;
import dev.stardust.chunk.registry.published.Repository;
import dev.stardust.chunk.registry.published.Site;
import dev.stardust.chunk.registry.published.WebSite;
import dev.stardust.chunk.registry.published.ZipSite;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Transfers an image to and from real servers, without a node. */
@Timeout(180)
class SitesTest {
    private static final int IMAGE_BYTES = 4 << 20;

    @TempDir
    Path dir;

    private Nginx nginx;
    private ChunkStore origin;
    private ChunkId disk;
    private ImageChunks chunks;

    @BeforeEach
    void start() throws IOException {
        nginx = new Nginx(
                dir.resolve("nginx"),
                """
                location /private/ {
                  if ($http_authorization != "Bearer test") { return 401; }
                  alias www/; dav_methods PUT; create_full_put_path on;
                }
                location /loop/ { return 302 $uri; }
                location /portal/ { return 200 "<html>"; }
                """);
        origin = ChunkStore.open(dir.resolve("origin"));
        byte[] content = new byte[IMAGE_BYTES];
        new Random(1).nextBytes(content);
        Arrays.fill(content, 0, 100_000, (byte) 1);
        disk = ManifestFiles.store(origin, Files.write(dir.resolve("disk"), content));
        chunks = ImageChunks.list(disk, List.of(), null, origin);
    }

    @AfterEach
    void stop() throws IOException {
        nginx.close();
        origin.close();
    }

    private static Site site(String location) throws IOException {
        return Site.open(location, S3Server.CREDENTIALS, null);
    }

    /** Returns the bytes sent. */
    private long push(Site site) throws IOException {
        Repository repository = new Repository(site);
        Publisher publisher = new Publisher(repository, ids -> {
            List<byte[]> contents = new ArrayList<>();
            for (ChunkId id : ids) {
                contents.add(origin.fetch(id));
            }
            return contents;
        });
        repository.publish(publisher.upload("app", JsonNodeFactory.instance.objectNode(), chunks, Progress.NONE));
        return repository.sentBytes();
    }

    private static ImageManifest manifest(Repository repository) throws IOException {
        return repository.manifest(
                repository.resolve(new ImageAddress("", "app", null)).manifest());
    }

    /** Pulls into a store that lacks every tenth chunk, and returns the bytes received. */
    private long pull(Site site) throws IOException {
        Repository repository = new Repository(site);
        try (site;
                ChunkStore store = ChunkStore.open(Files.createTempDirectory(dir, "store"))) {
            for (int i = 0; i < chunks.rest().size(); i++) {
                if (i % 10 != 0) {
                    store.put(ByteBuffer.wrap(origin.fetch(chunks.rest().get(i))));
                }
            }
            Download download = new Download(repository, manifest(repository), store);
            download.fetch(download.list(disk, List.of(), null).all(), Progress.NONE);
            ManifestFiles.copy(store, disk, dir.resolve("copy"));
            assertEquals(-1, Files.mismatch(dir.resolve("disk"), dir.resolve("copy")));
            return repository.receivedBytes();
        }
    }

    @Test
    void pullWorksWithAndWithoutRangesAndFromAWarmCache() throws IOException {
        assertTrue(push(site(nginx.url("upload/images"))) > IMAGE_BYTES * 0.9);
        assertTrue(push(site(nginx.url("upload/images"))) < 2000);
        Path directory = nginx.root().resolve("images");
        for (String location : List.of(nginx.url("images"), nginx.url("moved/images"), directory.toString())) {
            assertTrue(pull(site(location)) < IMAGE_BYTES * 0.15, location);
        }
        assertEquals(IMAGE_BYTES, (double) pull(site(nginx.url("no-ranges/images"))), IMAGE_BYTES * 0.2);
        ZipSite.create(ImageAddress.parse(directory + "/app"), dir.resolve("zip"));
        pull(new ZipSite(dir.resolve("zip")));

        Repository edge = new Repository(site(nginx.url("edge/images")));
        edge.warm(manifest(edge), false, Progress.NONE);
        LocalCluster.deleteTree(directory);
        pull(site(nginx.url("edge/images")));
    }

    @Test
    void refusalsNameTheirRemedy() throws IOException {
        assertFails("allow PUT", () -> push(site(nginx.url("images"))));
        assertFails(WebSite.AUTHORIZATION, () -> push(site(nginx.url("private/images"))));
        assertFails("redirects too many times", () -> pull(site(nginx.url("loop"))));
        assertFails("check the address", () -> pull(site(nginx.url("portal"))));
        assertFails("no credentials or query", () -> site(nginx.url("images?token=1")));
        push(new WebSite(nginx.url("private/images"), new HttpAccess(Map.of(), null), "Bearer test"));
        pull(site(nginx.url("images")));
    }

    @Test
    @Tag("soak")
    void webTransfersSurviveFaults() throws IOException {
        try (FaultProxy proxy = new FaultProxy(nginx.port())) {
            transferWithFaults(proxy, proxy.endpoint() + "/upload/images");
        }
    }

    @Test
    @Tag("soak")
    void bucketTransfersSurviveFaults() throws IOException {
        try (FaultProxy proxy = new FaultProxy(S3Server.shared().port())) {
            transferWithFaults(proxy, S3Server.url("published-with-faults", proxy));
            proxy.inject(Fault.NONE);
            int before = proxy.requests().size();
            assertTrue(push(site(S3Server.url("published-with-faults", proxy))) < 2000);
            assertEquals(
                    1,
                    proxy.requests().stream()
                            .skip(before)
                            .filter(request -> request.contains("list-type") && !request.contains("continuation-token"))
                            .count());
        }
    }

    private void transferWithFaults(FaultProxy proxy, String location) throws IOException {
        failFirstRequests(proxy, Fault.THROTTLE, Fault.LOSE_RESPONSE);
        push(site(location));
        failFirstRequests(proxy, Fault.CORRUPT, Fault.DOWN, Fault.TRUNCATE);
        assertTrue(pull(site(location)) < IMAGE_BYTES / 2);
    }

    /** Gives each distinct request these faults in turn. */
    private static void failFirstRequests(FaultProxy proxy, Fault... faults) {
        Map<String, Integer> counts = new ConcurrentHashMap<>();
        proxy.inject(request -> {
            int count = counts.merge(request, 1, Integer::sum);
            return count <= faults.length && !request.contains("/names/") ? faults[count - 1] : Fault.NONE;
        });
    }

    private static void assertFails(String phrase, Executable action) {
        String message = assertThrows(DistributionException.class, action).getMessage();
        assertTrue(message.contains(phrase), message);
    }
}
