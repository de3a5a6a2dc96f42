package dev.stardust.ops.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.ops.api.ApiAuth;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.client.StardustException.Code;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.net.ServerSocket;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Tests TLS and failures against a server with scripted handlers. PortableApiTest uses real nodes. */
class StardustClientTest {
    private static final List<Vms.Port> PORTS = List.of(
            new Vms.Port("127.0.0.1", 30_001, 1, "tcp"),
            new Vms.Port("0.0.0.0", 30_002, 2, "tcp"),
            new Vms.Port("127.0.0.1", 30_003, 2, "udp", "cluster"));

    private static Authority issuer;
    private static ApiServer server;
    private static String address;

    @BeforeAll
    static void start() {
        issuer = Authority.make("test", Instant.now());
        Routes routes = new Routes()
                .on(
                        Vms.GET,
                        call -> CompletableFuture.completedStage(Api.JSON.convertValue(
                                Map.of(
                                        "name",
                                        "web",
                                        "state",
                                        call.word("vm"),
                                        "reason",
                                        "kernel panic",
                                        "host",
                                        "far",
                                        "ports",
                                        PORTS),
                                Vms.Details.class)))
                .on(
                        Nodes.HOSTS,
                        call -> CompletableFuture.completedStage(Api.JSON.convertValue(
                                List.of(
                                        Map.of("name", "far", "state", "alive", "address", "198.51.100.1:7701"),
                                        Map.of("name", "near", "state", "alive", "address", "127.0.0.1:7701")),
                                Nodes.Host[].class)))
                .on(
                        Images.SEEK,
                        call -> CompletableFuture.completedStage(Api.JSON.convertValue(
                                Map.of(
                                        "reference",
                                        "r.example/db:1",
                                        "name",
                                        "db-1",
                                        "told",
                                        call.word("name", "").contains("/")),
                                Images.Sought.class)))
                .on(
                        Tokens.SELF,
                        call -> CompletableFuture.completedStage(
                                Api.JSON.convertValue(Map.of("prefix", "ci"), Tokens.Token.class)))
                .on(
                        Images.PULL,
                        call -> CompletableFuture.failedStage(new ClusterException(
                                ErrorCode.REFUSED,
                                call.body().reference() + " as " + call.body().name())))
                .on(Vms.MIGRATE, call -> new CompletableFuture<>());
        SSLContext tls = new Credentials(issuer, "node.invalid", Instant::now).context();
        server = new ApiServer(routes, new ApiAuth() {
            @Override
            public String token() {
                return "secret";
            }

            @Override
            public Optional<SSLContext> tls() {
                return Optional.of(tls);
            }
        });
        int port = LocalCluster.freePortBase(1);
        server.start("127.0.0.1", port);
        address = "127.0.0.1:" + port;
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    private static void fails(Code code, String phrase, Executable call) {
        StardustException e = assertThrows(StardustException.class, call);
        assertEquals(code, e.code(), e.getMessage());
        assertTrue(e.getMessage().contains(phrase), e.getMessage());
    }

    @Test
    void trustsOnlyTheCertificateNextToTheToken(@TempDir Path directory) throws IOException {
        Path token = Files.writeString(directory.resolve("token"), "secret\n");
        fails(Code.USAGE, "authority.pem", () -> StardustClient.of("https://" + address, token));
        Path authority = Files.writeString(directory.resolve("authority.pem"), issuer.publicText());
        assertEquals(
                Vm.State.RUNNING,
                StardustClient.of("https://" + address, token).vm("running").state());
        fails(Code.REFUSED, "token", () -> StardustClient.of(address, "wrong", authority)
                .migrate("web", "b"));
        Files.writeString(authority, Authority.make("other", Instant.now()).publicText());
        fails(Code.UNREACHABLE, "CA certificate", () -> StardustClient.of(address, token)
                .vm("running"));
    }

    @Test
    void plainTextToAnotherMachineNeedsThePrefix(@TempDir Path directory) throws IOException {
        Path token = Files.writeString(directory.resolve("token"), "secret\n");
        String remote = "198.51.100.1:7700";
        List<String> requests = new CopyOnWriteArrayList<>();
        HttpServer proxy = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        proxy.createContext("/", http -> {
            try (http) {
                requests.add(http.getRequestURI().toString());
                http.sendResponseHeaders(401, -1);
            }
        });
        proxy.start();
        // The proxy keeps the requests on this machine.
        ProxySelector usual = ProxySelector.getDefault();
        ProxySelector.setDefault(ProxySelector.of(proxy.getAddress()));
        try {
            fails(Code.REFUSED, "http://" + remote, () -> StardustClient.of(remote, token)
                    .vms());
            assertEquals(
                    Vm.State.RUNNING,
                    StardustClient.of(address, token).vm("running").state());
            fails(Code.REFUSED, "rejects", () -> StardustClient.of("http://" + remote, token)
                    .vms());
            assertEquals(List.of("http://" + remote + "/v1/vms"), requests);
        } finally {
            ProxySelector.setDefault(usual);
            proxy.stop(0);
        }
    }

    @Test
    void aLoopbackPortOfAnotherMachineIsRefusedWithTheRemedy() {
        StardustClient client = StardustClient.of(address, "secret", null);
        fails(Code.REFUSED, "publish(\"0.0.0.0::1\")", () -> client.address("running", 1));
        fails(Code.REFUSED, "loopback address of host far", () -> client.awaitPort("running", 1));
        fails(Code.NOT_FOUND, "does not publish port 1/udp", () -> client.udpAddress("running", 1));
        fails(Code.CONFLICT, "kernel panic", () -> client.awaitPort("failed", 2));
        assertEquals(new InetSocketAddress("198.51.100.1", 30_002), client.address("running", 2));
        assertEquals(new InetSocketAddress(InetAddress.getLoopbackAddress(), 30_003), client.udpAddress("running", 2));
        assertEquals("near", client.localHost());
        fails(Code.USAGE, "at least one second", () -> CloneConfig.defaults().ttl(Duration.ofMillis(999)));
    }

    @Test
    void pullsOnlyFromANamedRegistryAndWithTheTokensPrefix() {
        StardustClient client = StardustClient.of(address, "secret", null);
        fails(Code.NOT_FOUND, "as in r.example/db:1", () -> client.pull("db:1"));
        fails(Code.REFUSED, "r.example/db:1 as ci-db-1", () -> client.pull("r.example/db:1"));
    }

    @Test
    void waitingEndsOnFailureTimeoutAndInterrupt() {
        StardustClient client = StardustClient.of(address, "secret", null);
        assertEquals(Vm.State.UNKNOWN, client.vm("newer").state());
        fails(Code.CONFLICT, "kernel panic", () -> client.awaitReady("failed"));
        StardustClient impatient = client.withTimeout(Duration.ofMillis(200));
        fails(Code.TIMEOUT, "to be ready", () -> impatient.awaitReady("starting"));
        fails(Code.TIMEOUT, "migrate", () -> impatient.migrate("web", "b"));
        Thread.currentThread().interrupt();
        fails(Code.INTERRUPTED, "to stop", () -> client.awaitStopped("running"));
        assertTrue(Thread.interrupted());
    }

    @Test
    void rejectsAFileThatIsNotUtf8(@TempDir Path directory) throws IOException {
        for (Charset charset : List.of(StandardCharsets.UTF_16, StandardCharsets.UTF_16LE)) {
            Path token = Files.writeString(directory.resolve("token"), "secret", charset);
            fails(Code.USAGE, token + " is not UTF-8 text", () -> StardustClient.of(address, token));
        }
    }

    @Test
    void rejectsInvalidArguments() {
        fails(Code.USAGE, "HOST:PORT", () -> StardustClient.of(address + "/v1", "secret", null));
        fails(Code.USAGE, "one line", () -> StardustClient.of(address, "a\nb", null));
        fails(Code.USAGE, "invalid name", () -> StardustClient.of(address, "secret", null)
                .remove("web/migrate"));
    }

    @Test
    void aLargeRequestToAFrozenNodeTimesOut() throws IOException {
        try (ServerSocket frozen = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            StardustClient client = StardustClient.of("127.0.0.1:" + frozen.getLocalPort(), "secret", null)
                    .withTimeout(Duration.ofSeconds(1));
            fails(Code.TIMEOUT, "timed out", () -> client.snapshot("web", "x".repeat(16 << 20)));
        }
    }
}
