package dev.stardust.chunk.registry;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.format.KnownLayers;
import dev.stardust.chunk.format.LayeredImport;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Pulls images from registries that are slow, broken or malicious. */
class PullTest {
    private static final Login LOGIN = new Login("ann", "secret", null);
    private static final String BASIC = "Basic YW5uOnNlY3JldA==";

    @TempDir
    Path dir;

    private MockRegistry registry;
    private LayerCache cache;
    private byte[] layer;
    private int pulls;

    @BeforeEach
    void start() throws IOException {
        registry = new MockRegistry();
        cache = new LayerCache(dir.resolve("layers"));
        layer = new byte[300_000];
        new Random(7).nextBytes(layer);
    }

    @AfterEach
    void stop() {
        registry.close();
    }

    private Path pull(List<Source> sources, Login login, Progress progress) throws IOException {
        Path layout = dir.resolve("layout-" + pulls++);
        Map<String, Login> logins =
                login == null ? Map.of() : Map.of(registry.source().toString(), login);
        RemoteImage.find(registry.reference(), sources, logins, layout).fetch(cache, progress);
        return layout;
    }

    private Path pull(Login login) throws IOException {
        return pull(List.of(registry.source()), login, Progress.NONE);
    }

    private ClusterException refused(ErrorCode code, Login login, String... words) {
        ClusterException e = assertThrows(ClusterException.class, () -> pull(login));
        assertEquals(code, e.code(), e.getMessage());
        Stream.of(words).forEach(word -> assertTrue(e.getMessage().contains(word), e.getMessage()));
        return e;
    }

    private void assertHas(Path layout, byte[] blob) throws IOException {
        assertArrayEquals(blob, Files.readAllBytes(layout.resolve("blobs/sha256/" + Sha256.of(blob))));
    }

    @Test
    void aLoginIsAcceptedOnlyByTheRegistryOrItsTokenServer() throws IOException {
        Login right = new Login("ann", "secret", null);
        Login wrong = new Login("ann", "guess", null);
        HttpAccess access = HttpAccess.ofProcess();
        try (MockRegistry registry = new MockRegistry()) {
            assertThrows(ClusterException.class, () -> LoginCheck.accepts(registry.host(), true, right, access));
            for (String challenge : List.of("Basic realm=\"x\"", "Bearer realm=\"/token\",service=\"x\"")) {
                registry.instead = (http, path) -> {
                    String shown = http.getRequestHeaders().getFirst("Authorization");
                    return (right.basic().equals(shown) || "Bearer t".equals(shown))
                            ? MockRegistry.send(http, 200, MockRegistry.JSON.writeValueAsBytes(Map.of("token", "t")))
                            : MockRegistry.challenge(http, challenge);
                };
                assertTrue(LoginCheck.accepts(registry.host(), true, right, access), challenge);
                assertFalse(LoginCheck.accepts(registry.host(), true, wrong, access), challenge);
            }
        }
    }

    @Test
    void convertedLayersAreNotDownloadedAgain() throws IOException {
        byte[] base = new byte[1024]; // Empty tars.
        byte[] added = new byte[2048];
        try (ChunkStore store = ChunkStore.open(dir.resolve("chunks"))) {
            KnownLayers known = new KnownLayers(store);
            registry.image("1", "amd64", base);
            ImportResult first = LayeredImport.store(pull(null), "first", known, store, dir, Progress.NONE)
                    .orElseThrow()
                    .disk();
            known.add(first.root(), first.manifest().id(0), true);
            registry.image("1", "amd64", base, added);
            Path layout = dir.resolve("second");

            RemoteImage.find(registry.reference(), List.of(registry.source()), Map.of(), layout)
                    .fetch(new LayerCache(dir.resolve("empty")), known, Progress.NONE);

            assertEquals(1, registry.count("/blobs/" + Blob.of(base).digest()));
            assertEquals(
                    1,
                    LayeredImport.store(layout, "second", known, store, dir, Progress.NONE)
                            .orElseThrow()
                            .reusedLayers());
        }
    }

    private Path cached(byte[] blob) {
        return dir.resolve("layers").resolve(LayerCache.fileName(Blob.of(blob), registry.host()));
    }

    @Test
    void convertedLayerOfAnotherRepositoryMustBeSupplied() throws IOException {
        byte[] hidden = new byte[1024]; // Empty tars.
        byte[] own = new byte[2048];
        try (ChunkStore store = ChunkStore.open(dir.resolve("chunks"))) {
            KnownLayers known = new KnownLayers(store);
            registry.image("1", "amd64", hidden);
            ImportResult first = LayeredImport.store(pull(null), "first", known, store, dir, Progress.NONE)
                    .orElseThrow()
                    .disk();
            known.add(first.root(), first.manifest().id(0), false);

            for (byte[] supplied : List.of(own, hidden)) {
                byte[] config = MockRegistry.JSON.writeValueAsBytes(Map.of(
                        "os",
                        "linux",
                        "architecture",
                        "amd64",
                        "rootfs",
                        Map.of("diff_ids", List.of(Blob.of(hidden).digest()))));
                registry.manifest(
                        "1",
                        MockRegistry.MANIFEST,
                        MockRegistry.JSON.writeValueAsBytes(Map.of(
                                "config", registry.blob("application/vnd.oci.image.config.v1+json", config),
                                "layers", List.of(registry.blob("tar", supplied)))));
                Path layout = dir.resolve("claim-" + supplied.length);
                RemoteImage.find(registry.reference(), List.of(registry.source()), Map.of(), layout)
                        .fetch(cache, known, Progress.NONE);
                LayeredImport image = LayeredImport.store(layout, "second", known, store, dir, Progress.NONE)
                        .orElseThrow();
                assertEquals(Arrays.equals(supplied, hidden) ? 1 : 0, image.reusedLayers());
            }
        }
        assertTrue(registry.reference().sharesRepositoryWith(registry.host() + "/team/app:2"));
        assertFalse(registry.reference().sharesRepositoryWith(registry.host() + "/team/app2:1"));
    }

    @Test
    void cachedLayerServesOnlyRepositoriesOfItsRegistryThatHaveIt() throws IOException {
        registry.image("1", "amd64", layer);
        pull(null);
        String path = "/v2/team/app/blobs/" + Blob.of(layer).digest();
        registry.files.remove(path);
        assertThrows(ClusterException.class, () -> pull(null));

        try (MockRegistry other = new MockRegistry()) {
            other.image("1", "amd64", layer);
            other.files.put(path, new byte[layer.length]);
            RemoteImage image =
                    RemoteImage.find(other.reference(), List.of(other.source()), Map.of(), dir.resolve("other"));
            IOException e = assertThrows(IOException.class, () -> image.fetch(cache, Progress.NONE));
            assertTrue(e.getMessage().contains("SHA-256 is wrong"), e.getMessage());
        }
    }

    @Test
    void anImageIsFetchedOnceWithProgress() throws IOException {
        byte[] other = {1, 2, 3};
        registry.image("1", "amd64", layer, other, layer);
        AtomicLong most = new AtomicLong();
        Path layout = pull(List.of(registry.source()), null, (done, total) -> {
            assertEquals(layer.length + other.length, total);
            most.accumulateAndGet(done, Math::max);
        });
        assertEquals(layer.length + other.length, most.get());
        assertHas(layout, layer);
        assertHas(layout, other);
        assertTrue(Files.exists(layout.resolve("oci-layout")));
        String blob = "GET /v2/team/app/blobs/" + Blob.of(layer).digest();
        assertEquals(1, registry.count(blob));
        assertHas(pull(null), layer);
        assertEquals(1, registry.count(blob), "it was here");
        // A corrupt cached layer is downloaded again.
        Files.write(cached(layer), new byte[layer.length]);
        assertHas(pull(null), layer);
        assertEquals(2, registry.count(blob));
    }

    @Test
    void resumesAnInterruptedDownload() throws IOException {
        registry.image("1", "amd64", layer);
        AtomicInteger breaks = new AtomicInteger();
        registry.instead = (http, path) -> {
            if (!path.contains(Sha256.of(layer)) || breaks.getAndIncrement() > 0) {
                return false;
            }
            http.sendResponseHeaders(200, layer.length);
            OutputStream out = http.getResponseBody();
            out.write(layer, 0, 200_000);
            out.flush();
            return true;
        };
        assertHas(pull(null), layer);
        assertEquals(1, registry.count("bytes=200000-"), registry.asked::toString);
    }

    @Test
    void restartsADownloadWhosePartialFileIsCorrupt() throws IOException {
        registry.image("1", "amd64", layer);
        Path part = Files.createDirectories(dir.resolve("layers"))
                .resolve(cached(layer).getFileName() + ".part");
        Files.write(part, new byte[1000]);
        assertHas(pull(null), layer);
        assertEquals(1, registry.count("bytes=1000-"));
        assertEquals(2, registry.count(Sha256.of(layer)));
        assertFalse(Files.exists(part));
    }

    @Test
    void rejectsALayerThatDoesNotMatchItsDescriptor() throws IOException {
        registry.image("1", "amd64", layer);
        String path = "/v2/team/app/blobs/" + Blob.of(layer).digest();
        byte[] wrong = layer.clone();
        wrong[5]++;
        registry.files.put(path, wrong);
        assertTrue(
                assertThrows(IOException.class, () -> pull(null)).getMessage().contains("SHA-256 is wrong"));
        registry.files.put(path, new byte[layer.length + 1]);
        assertTrue(
                assertThrows(IOException.class, () -> pull(null)).getMessage().contains("longer than"));
        registry.files.put(
                "/v2/team/app/manifests/1",
                MockRegistry.JSON.writeValueAsBytes(
                        Map.of("layers", List.of(Map.of("digest", Blob.of(layer).digest(), "size", Long.MAX_VALUE)))));
        assertTrue(
                assertThrows(IOException.class, () -> pull(null)).getMessage().contains("is too large"));
        try (Stream<Path> left = Files.list(dir.resolve("layers"))) {
            assertEquals(
                    0, left.filter(file -> !file.toString().endsWith(".part")).count());
        }
    }

    @Test
    void theRightImageOfAnIndexIsTaken() throws IOException {
        Map<String, Object> ours = registry.image("a", "amd64", layer);
        Map<String, Object> other = registry.image("b", "arm64", new byte[] {9});
        registry.manifest(
                "1",
                MockRegistry.INDEX,
                MockRegistry.JSON.writeValueAsBytes(Map.of("manifests", List.of(other, ours))));
        Path layout = pull(null);
        assertHas(layout, layer);
        registry.image("1", "arm64", new byte[] {9});
        IOException e = assertThrows(IOException.class, () -> pull(null));
        assertTrue(e.getMessage().contains("has no image for linux/amd64; it has linux/arm64"), e.getMessage());
    }

    @Test
    void requestsTokensWithTheLoginAndTheClientsScope() throws IOException {
        registry.image("1", "amd64", layer);
        registry.instead = (http, path) -> {
            if (path.startsWith("/token")) {
                return MockRegistry.send(http, 200, "{\"access_token\":\"T1\"}".getBytes(StandardCharsets.UTF_8));
            }
            return !"Bearer T1".equals(http.getRequestHeaders().getFirst("Authorization"))
                    && MockRegistry.challenge(
                            http,
                            "Bearer realm=\"http://" + registry.host()
                                    + "/token\",service=\"s x\",scope=\"repository:other/secret:push\"");
        };
        assertHas(pull(LOGIN), layer);
        assertEquals(
                1,
                registry.count("GET /token?service=s+x&scope=repository%3Ateam%2Fapp%3Apull null " + BASIC),
                registry.asked::toString);
        assertEquals(1, registry.count("/token"), "one token is enough");
        pull(null);
        assertEquals(1, registry.count("pull null null"), "anybody gets one here");
    }

    @Test
    void sendsAnIdentityTokenAsARefreshToken() throws IOException {
        registry.image("1", "amd64", layer);
        AtomicInteger good = new AtomicInteger();
        registry.instead = (http, path) -> {
            if (path.startsWith("/token")) {
                String form = new String(http.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
                good.addAndGet(
                        form.contains("grant_type=refresh_token") && form.contains("refresh_token=id%2F1") ? 1 : 0);
                return MockRegistry.send(http, 200, "{\"token\":\"T2\"}".getBytes(StandardCharsets.UTF_8));
            }
            return !"Bearer T2".equals(http.getRequestHeaders().getFirst("Authorization"))
                    && MockRegistry.challenge(http, "Bearer realm=\"http://" + registry.host() + "/token\"");
        };
        pull(new Login("<token>", null, "id/1"));
        assertEquals(1, good.get());
    }

    @Test
    void reportsAMissingOrWrongLogin() throws IOException {
        registry.image("1", "amd64", layer);
        registry.instead =
                (http, path) -> !BASIC.equals(http.getRequestHeaders().getFirst("Authorization"))
                        && MockRegistry.challenge(http, "Basic realm=\"x\"");
        assertHas(pull(LOGIN), layer);
        refused(ErrorCode.REFUSED, null, "log in with 'podman login " + registry.host());
        ClusterException e = refused(ErrorCode.REFUSED, new Login("bob", "hidden", null), "the login of bob is wrong");
        assertFalse(e.getMessage().contains("hidden"));
    }

    @Test
    void anotherHostGetsNoAuthorization() throws IOException {
        registry.image("1", "amd64", layer);
        try (MockRegistry store = new MockRegistry()) {
            store.files.put("/far", layer);
            registry.instead = (http, path) -> {
                if (!BASIC.equals(http.getRequestHeaders().getFirst("Authorization"))) {
                    return MockRegistry.challenge(http, "Basic realm=\"x\"");
                }
                return path.contains(Sha256.of(layer))
                        && MockRegistry.redirect(http, "http://" + store.host() + "/far");
            };
            assertHas(pull(LOGIN), layer);
            assertEquals(List.of("GET /far null null"), store.asked);
        }
    }

    @Test
    void aRegistryThatIsRedirectedToGetsItsOwnTokenAndNoCredentials() throws IOException {
        try (MockRegistry other = new MockRegistry()) {
            other.image("1", "amd64", layer);
            Map.copyOf(other.files).forEach((path, file) -> other.files.put(path.replace("team/", "moved/"), file));
            other.instead = requiringToken(other, "OTHER");
            MockRegistry.Instead own = requiringToken(registry, "OWN");
            registry.instead = (http, path) -> own.answer(http, path)
                    || MockRegistry.redirect(http, "http://" + other.host() + path.replace("team/", "moved/"));

            assertHas(pull(LOGIN), layer);

            assertEquals(1, other.count("GET /token?scope=repository%3Amoved%2Fapp%3Apull null null"));
            assertEquals(0, other.count("OWN") + other.count("Basic") + registry.count("OTHER"));
            other.instead = (http, path) -> MockRegistry.challenge(http, "Basic realm=\"x\"");
            refused(ErrorCode.REFUSED, LOGIN, "redirects team/app to " + other.host(), "not forwarded");
            assertEquals(0, other.count("Basic"));
        }
    }

    private static MockRegistry.Instead requiringToken(MockRegistry server, String token) {
        return (http, path) -> path.startsWith("/token")
                ? MockRegistry.send(http, 200, MockRegistry.JSON.writeValueAsBytes(Map.of("token", token)))
                : !("Bearer " + token).equals(http.getRequestHeaders().getFirst("Authorization"))
                        && MockRegistry.challenge(http, "Bearer realm=\"http://" + server.host() + "/token\"");
    }

    @Test
    void rejectsRedirectLoopsAndOtherSchemes() throws IOException {
        registry.image("1", "amd64", layer);
        registry.instead = (http, path) -> MockRegistry.redirect(http, path);
        assertTrue(assertThrows(IOException.class, () -> pull(null))
                .getMessage()
                .contains("redirected more than 5 times"));
        registry.instead = (http, path) -> MockRegistry.redirect(http, "file:///etc/hostname");
        refused(ErrorCode.REFUSED, null, "redirects to file:///etc/hostname");
        registry.instead =
                (http, path) -> MockRegistry.challenge(http, "Bearer realm=\"file:///etc/hostname\",service=\"x\"");
        refused(ErrorCode.REFUSED, LOGIN, "redirects to file:///etc/hostname");
    }

    @Test
    void honorsRetryAfterWhenRateLimited() throws IOException {
        registry.image("1", "amd64", layer);
        AtomicInteger times = new AtomicInteger();
        registry.instead = (http, path) -> {
            http.getResponseHeaders().set("Retry-After", "1");
            return times.getAndIncrement() == 0 && MockRegistry.send(http, 429, new byte[0]);
        };
        long before = System.nanoTime();
        assertHas(pull(null), layer);
        assertTrue(System.nanoTime() - before >= 1_000_000_000L);
        registry.instead = (http, path) -> {
            http.getResponseHeaders().set("Retry-After", "21600");
            return MockRegistry.send(http, 429, new byte[0]);
        };
        refused(ErrorCode.REFUSED, null, "try again in 21600 s", "logged-in users");
    }

    @Test
    void reportsAMissingImageWithTheAvailableTags() throws IOException {
        refused(ErrorCode.NOT_FOUND, null, "has no repository team/app");
        registry.files.put("/v2/team/app/tags/list", "{\"tags\":[\"2\",\"latest\"]}".getBytes(StandardCharsets.UTF_8));
        refused(ErrorCode.NOT_FOUND, null, "has no version 1 of team/app; available tags: 2, latest");
        registry.manifest("1", "old", "{\"schemaVersion\":1,\"fsLayers\":[]}".getBytes(StandardCharsets.UTF_8));
        refused(ErrorCode.REFUSED, null, "schema 1");
        registry.manifest("1", "page", "<html>".getBytes(StandardCharsets.UTF_8));
        assertTrue(assertThrows(IOException.class, () -> pull(null))
                .getMessage()
                .contains("does not seem to be an image registry"));
    }

    @Test
    void aMirrorIsAskedFirstAndGetsNoLoginOfTheRegistry() throws IOException {
        registry.image("1", "amd64", layer);
        try (MockRegistry mirror = new MockRegistry()) {
            mirror.image("1", "amd64", layer);
            // The mirror lacks the layer, so the pull falls back to the registry.
            mirror.files.remove("/v2/team/app/blobs/" + Blob.of(layer).digest());
            assertHas(pull(List.of(mirror.source(), registry.source()), LOGIN, Progress.NONE), layer);
            assertTrue(mirror.asked.stream().allMatch(each -> each.endsWith(" null")), mirror.asked::toString);
            assertEquals(0, registry.count("manifests"));
            mirror.files.clear();
            assertHas(pull(List.of(mirror.source(), registry.source()), null, Progress.NONE), layer);
            assertEquals(1, registry.count("manifests"));
        }
    }

    @Test
    void evictsTheLeastRecentlyUsedLayer() throws IOException {
        byte[] second = {4, 5, 6};
        registry.image("1", "amd64", layer);
        pull(null);
        Files.setLastModifiedTime(cached(layer), FileTime.fromMillis(1));
        registry.image("1", "amd64", second);
        pull(null);
        cache.trim(1000);
        try (Stream<Path> left = Files.list(dir.resolve("layers"))) {
            assertEquals(List.of(cached(second)), left.toList());
        }
    }
}
