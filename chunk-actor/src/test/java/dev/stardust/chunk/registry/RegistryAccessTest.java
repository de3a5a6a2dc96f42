package dev.stardust.chunk.registry;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.Credentials;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Registries behind a proxy or with a private CA. Only the mock proxy knows the names under {@code .invalid}. */
@Timeout(60)
class RegistryAccessTest {

    private static final byte[] LAYER = {1, 2, 3};
    private static final String NAME = "registry.invalid";
    private static final String PASSWORD_IN_URL = "s%3Acret+@x";
    private static final String PROXY_LOGIN =
            "Basic " + Base64.getEncoder().encodeToString("ann:s:cret+@x".getBytes(StandardCharsets.UTF_8));

    @TempDir
    Path dir;

    private final Map<String, String> environment = new HashMap<>();
    private final List<MockRegistry> servers = new ArrayList<>();
    private final Authority authority = Authority.make("private", Instant.now().minus(Duration.ofDays(100)));
    private MockProxy proxy;

    @BeforeEach
    void start() throws IOException {
        proxy = new MockProxy();
        environment.put("HOME", dir.toString());
    }

    @AfterEach
    void stop() throws IOException {
        proxy.close();
        servers.forEach(MockRegistry::close);
    }

    /** Starts a registry with a certificate for that name, or without TLS for null. */
    private MockRegistry registry(String name, Instant issued) throws IOException {
        MockRegistry registry =
                new MockRegistry(name == null ? null : new Credentials(authority, name, () -> issued).context());
        servers.add(registry);
        registry.image("1", "amd64", LAYER);
        return registry;
    }

    private MockRegistry registry(String name) throws IOException {
        return registry(name, Instant.now());
    }

    private Path trust(String directory) throws IOException {
        return Files.writeString(
                Files.createDirectories(dir.resolve(directory)).resolve("ca.crt"), authority.publicText());
    }

    private void pull(String host, boolean plain) throws IOException {
        Path work = Files.createTempDirectory(dir, "pull");
        RemoteImage.find(
                        new Reference(host, "team/app", "1", null),
                        List.of(new Source(host, "team/app", plain)),
                        Map.of(),
                        work.resolve("layout"),
                        new HttpAccess(environment, dir))
                .fetch(new LayerCache(work.resolve("layers")), Progress.NONE);
        assertTrue(Files.exists(work.resolve("layout/blobs/sha256/" + Sha256.of(LAYER))));
    }

    private String refused(String host, boolean plain, String expected) {
        String message =
                assertThrows(ClusterException.class, () -> pull(host, plain)).getMessage();
        assertTrue(message.contains(expected), message);
        assertFalse(message.contains("--plain-http") || message.contains("cret"), message);
        return message;
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void tokensRedirectsAndUploadsGoThroughAProxyWithCredentials(boolean plain) throws IOException {
        MockRegistry registry = registry(plain ? null : NAME);
        MockRegistry store = registry(plain ? null : "store.invalid");
        String host = NAME + ":" + registry.port();
        String elsewhere = (plain ? "http" : "https") + "://store.invalid:" + store.port();
        List<String> leaked = new CopyOnWriteArrayList<>();
        store.files.put(
                "/token?scope=repository%3Ateam%2Fapp%3Apull", "{\"token\":\"T\"}".getBytes(StandardCharsets.UTF_8));
        registry.instead = (http, path) -> {
            leaked.addAll(http.getRequestHeaders().getOrDefault("Proxy-Authorization", List.of()));
            http.getRequestBody().readAllBytes();
            if (path.contains("uploads")) {
                http.getResponseHeaders().set("Location", path + "1");
                return MockRegistry.send(http, http.getRequestMethod().equals("PUT") ? 201 : 202, new byte[0]);
            }
            return http.getRequestHeaders().containsKey("Authorization")
                    ? path.contains("/blobs/") && MockRegistry.redirect(http, elsewhere + path)
                    : MockRegistry.challenge(http, "Bearer realm=\"" + elsewhere + "/token\"");
        };
        trust("certs.d/" + host);
        proxy.required = PROXY_LOGIN;
        environment.put(
                plain ? "http_proxy" : "HTTPS_PROXY", "http://ann:" + PASSWORD_IN_URL + "@" + proxy.address() + "/");

        pull(host, plain);
        new RegistryClient(new Source(host, "team/app", plain), null, "pull,push", new HttpAccess(environment, dir))
                .upload(Blob.of(LAYER), Files.write(dir.resolve("layer"), LAYER));

        assertEquals(1, store.count(Sha256.of(LAYER)));
        assertEquals(1, registry.count("PUT "));
        assertEquals(List.of(), leaked);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void proxyFailuresNameTheProxy(boolean plain) throws IOException {
        String host = NAME + ":" + registry(null).port();
        String variable = plain ? "HTTP_PROXY" : "https_proxy";
        proxy.required = PROXY_LOGIN;
        environment.put(variable, proxy.address());
        refused(host, plain, "the proxy " + proxy.address() + " from " + variable + " requires credentials");
        environment.put(variable, "ann:wrongsecret@" + proxy.address());
        refused(host, plain, "rejected the credentials");
        assertEquals(
                1,
                proxy.requests.stream().filter(line -> line.contains("Basic")).count(),
                "one attempt");
        try (Socket notListening = new Socket()) {
            notListening.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
            environment.put(variable, "127.0.0.1:" + notListening.getLocalPort());
            refused(host, plain, "add " + NAME + " to NO_PROXY");
        }
    }

    @Test
    void aFailedTunnelIsRetriedUnlessTheProxyDeniesIt() throws IOException {
        String host = NAME + ":" + registry(NAME).port();
        trust("certs.d/" + host);
        environment.put("HTTPS_PROXY", proxy.address());
        proxy.failures.add(403);
        refused(host, false, "403");
        proxy.failures.addAll(List.of(502, 502, 502, 504));
        refused(host, false, "504");
        proxy.failures.addAll(List.of(502, 503, 504));
        pull(host, false);
    }

    @Test
    void aServerInsideATunnelNeverGetsTheProxysPassword() throws IOException {
        MockRegistry registry = registry(NAME);
        List<String> leaked = new CopyOnWriteArrayList<>();
        registry.instead = (http, path) -> {
            leaked.addAll(http.getRequestHeaders().getOrDefault("Proxy-Authorization", List.of()));
            http.getResponseHeaders().set("Proxy-Authenticate", "Basic realm=\"proxy\"");
            return MockRegistry.send(http, 407, new byte[0]);
        };
        trust("certs.d/" + NAME);
        proxy.required = PROXY_LOGIN;
        environment.put("HTTPS_PROXY", "ann:" + PASSWORD_IN_URL + "@" + proxy.address());
        refused(NAME + ":" + registry.port(), false, "returned HTTP 407");
        assertEquals(List.of(), leaked);
    }

    @Test
    void aRegistryBehindAProxyMayNotRedirectToThisHost() throws IOException {
        MockRegistry registry = registry(null);
        MockRegistry local = registry(null);
        registry.instead = (http, path) -> MockRegistry.redirect(http, "http://" + local.host() + path);
        environment.put("HTTP_PROXY", proxy.address());
        refused(NAME + ":" + registry.port(), true, "an internal address");
        assertEquals(List.of(), local.asked);
    }

    @Test
    void aPrivateCaCountsForItsHostOnly() throws IOException {
        String host = registry(NAME).host();
        Path advised = dir.resolve("certs.d/" + host + "/ca.crt");
        trust("certs.d/" + NAME);
        trust("certs.d/127.0.0.1:1");
        refused(host, false, "copy the CA's certificate to " + advised);
        Path podmans = trust(".config/containers/certs.d/" + host);
        pull(host, false);
        Files.writeString(podmans, "not found");
        refused(host, false, podmans + " is not a readable certificate");
    }

    @Test
    void acceptsCaFilesInCommonEncodings() throws IOException, CertificateException {
        String host = registry(NAME).host();
        Path file = trust("certs.d/" + host);
        String pem = authority.publicText();
        String other = Authority.make("other", Instant.now()).publicText();
        for (byte[] saved : List.of(
                ("\ufeff" + pem.replace("\n", "\r\n")).getBytes(StandardCharsets.UTF_8),
                ("\ufeff" + pem).getBytes(StandardCharsets.UTF_16LE),
                ("subject=other\n" + other.strip() + pem + "# end").getBytes(StandardCharsets.UTF_8),
                authority.certificate().getEncoded())) {
            Files.write(file, saved);
            pull(host, false);
        }
        Files.writeString(file, pem, StandardCharsets.UTF_16LE);
        refused(host, false, file + " is not UTF-8 text (it has zero bytes");
    }

    @Test
    void otherCertificateErrorsHaveTheirOwnAdvice() throws IOException {
        trust("certs.d/127.0.0.1");
        refused(registry(NAME, Instant.now().minus(Duration.ofDays(60))).host(), false, "has expired");
        trust("certs.d/other.invalid");
        environment.put("HTTPS_PROXY", proxy.address());
        refused("other.invalid:" + registry(NAME).port(), false, "Use a host name that the certificate lists");
    }

    @Test
    void suggestsPlainHttpOnlyForAServerWithoutTls() throws IOException {
        try (ServerSocket server = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
            CompletableFuture<?> answered = CompletableFuture.runAsync(() -> {
                try (Socket client = server.accept()) {
                    client.getOutputStream().write("HTTP/1.1 400 Bad Request\r\n\r\n".getBytes(StandardCharsets.UTF_8));
                    client.getInputStream().readAllBytes();
                } catch (IOException e) {
                    // The client may reset the connection.
                }
            });
            String message = assertThrows(
                            ClusterException.class, () -> pull("127.0.0.1:" + server.getLocalPort(), false))
                    .getMessage();
            assertTrue(message.contains("use --plain-http"), message);
            answered.join();
        }
    }
}
