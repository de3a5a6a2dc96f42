package dev.stardust.vm.network.overlay.proxy;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.vm.network.Netns;
import dev.stardust.vm.network.NetworkNamespace;
import dev.stardust.vm.network.PidFile;
import dev.stardust.vm.network.ProcessRunner;
import dev.stardust.vm.network.overlay.proxy.ProxyPlan.Route;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.RouteEntry;
import dev.stardust.vm.state.RouterEntry;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Sends requests with curl through a real HAProxy. A local route stands in for the router's rules. */
class IngressProxyTest {
    private static final String SHOP = "https://shop.example.test";
    private static final String PREVIEW = "https://pr.example.test";
    private static final String COOKIE = "__Host-stardust-key=secret";
    private static final Route WEB = new Route("shop.example.test", "/", "shop", 20_000, null);
    private static final Route API = new Route("shop.example.test", "/api", "shop", 20_001, null);
    private static final Route CLONE = new Route(
            "pr.example.test",
            "/",
            "pr",
            20_002,
            new RouteEntry.Preview(Sha256.of("secret"), Map.of("shop.example.test", "pr.example.test")));
    private static final List<Route> ROUTES = List.of(WEB, API, CLONE);

    private final Netns router = new Netns("proxy");
    private final List<HttpServer> backends = new ArrayList<>();
    private final Set<String> dropped = ConcurrentHashMap.newKeySet();
    private Path directory;
    private CertificateEntry certificate;
    private IngressProxy proxy;
    private volatile boolean hasClusterKey = true;

    @TempDir
    Path onDisk;

    @BeforeEach
    void startProxy() throws Exception {
        directory = Files.createTempDirectory(Path.of("/dev/shm"), "proxy-test-");
        router.run("ip route add local 240.0.0.0/4 dev lo");
        for (Route route : ROUTES) {
            startBackend(route);
        }
        certificate = certificate("1");
        proxy = newProxy(directory);
        serve(ROUTES, List.of());
    }

    private void startBackend(Route route) throws Exception {
        HttpServer backend = router.call(() -> HttpServer.create(new InetSocketAddress(route.port()), 0));
        backends.add(backend);
        backend.createContext("/", this::describe);
        backend.start();
    }

    @AfterEach
    void stopProxy() throws IOException {
        try (router) {
            proxy.close();
            backends.forEach(backend -> backend.stop(0));
            IngressProxy.remove(directory.resolve("proxy"));
            IngressProxy.remove(onDisk.resolve("proxy"));
            FileTree.delete(directory);
        }
    }

    private IngressProxy newProxy(Path parent) {
        KeyWrapper plain = new KeyWrapper() {
            @Override
            public String wrap(byte[] key, String context) {
                throw new UnsupportedOperationException();
            }

            @Override
            public byte[] unwrap(String wrapped, String context) throws IOException {
                if (!hasClusterKey) {
                    throw new UnavailableException("no cluster key");
                }
                return wrapped.getBytes(StandardCharsets.US_ASCII);
            }
        };
        return new IngressProxy(
                parent.resolve("proxy"), new NetworkNamespace(router.name()), new CertificateKeys(plain), () -> {});
    }

    /** Responds with its port, the target, and the headers that curl does not send by itself. */
    private void describe(HttpExchange exchange) throws IOException {
        Map<String, String> headers = new TreeMap<>();
        exchange.getRequestHeaders()
                .forEach((name, values) -> headers.put(name.toLowerCase(Locale.ROOT), String.join(" | ", values)));
        headers.keySet().removeAll(List.of("host", "accept", "user-agent", "content-length", "content-type"));
        headers.remove("connection", "close");
        if (headers.containsKey("drop") && dropped.add(headers.get("drop"))) {
            exchange.close();
            return;
        }
        if (headers.containsKey("go")) {
            exchange.getResponseHeaders().add("Location", headers.get("go"));
        }
        byte[] body = (exchange.getLocalAddress().getPort() + " " + exchange.getRequestURI() + "\n" + headers)
                .getBytes(StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(headers.containsKey("fail") ? 500 : 200, body.length);
        try (exchange) {
            exchange.getResponseBody().write(body);
        }
    }

    private CertificateEntry certificate(String serial) throws IOException {
        new ProcessRunner()
                .run(("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext"
                                + " subjectAltName=DNS:*.example.test -set_serial " + serial + " -keyout "
                                + directory.resolve("key") + " -out " + directory.resolve("ca"))
                        .split(" "));
        return new CertificateEntry(
                CertificateEntry.Source.UPLOADED,
                List.of("*.example.test"),
                "Bag Attributes: ignored\n\n" + Files.readString(directory.resolve("ca")),
                Files.readString(directory.resolve("key")),
                serial,
                0,
                0,
                null);
    }

    /** The thumbprint differs each time, and so shows when the plan has been applied. */
    private RouterEntry.Proxy serve(List<Route> routes, List<String> trusted) {
        String thumbprint = "T" + System.nanoTime();
        Map<String, String> ids = routes.stream().collect(Collectors.toMap(Route::host, route -> "own", (a, b) -> a));
        proxy.follow(new ProxyPlan(thumbprint, trusted, routes, ids, Map.of("own", certificate)));
        eventually(() -> assertEquals(
                thumbprint, proxy.report().map(RouterEntry.Proxy::thumbprint).orElse(null), proxy.report()::toString));
        return proxy.report().orElseThrow();
    }

    private String curl(String url, String... options) {
        List<String> command = new ArrayList<>(List.of("sh", "-c", "\"$@\" || echo \"curl $?\"", "sh", "curl", "-s"));
        command.addAll(List.of("--noproxy", "*", "--path-as-is", "--connect-to", "::127.0.0.1:", url));
        command.addAll(List.of("--cacert", directory.resolve("ca").toString()));
        command.addAll(List.of(options));
        return router.runner().run(command, "").strip();
    }

    /** Returns the backend's port and target, or the status of an error page. */
    private String target(String url, String... options) {
        return curl(url, options).lines().findFirst().orElse("").replaceFirst("^([45]0[0-9]) .*", "$1");
    }

    private String headers(String url, String... sent) {
        String[] options =
                Stream.of(sent).flatMap(header -> Stream.of("-H", header)).toArray(String[]::new);
        return curl(url, options).replaceFirst(".*\n", "");
    }

    private String redirect(String url, String... options) {
        Stream<String> output =
                Stream.of("-o", "/dev/null", "-w", "%{http_code} %header{location} %header{set-cookie}");
        return curl(url, Stream.concat(output, Stream.of(options)).toArray(String[]::new));
    }

    private String pid() throws IOException {
        return Files.readString(directory.resolve("proxy/pid")).strip();
    }

    @Test
    void routesByHostHeaderAndWholeSegments() throws IOException {
        for (String path : List.of("/", "/apix", "/API", "/x/api", "/x//y", "/?/api")) {
            assertEquals("20000 " + path, target(SHOP + path));
        }
        for (String path : List.of("/api", "/api/", "/api?a=/../", "/api/a%2Fb", "/api/.env")) {
            assertEquals("20001 " + path, target(SHOP + path));
        }
        assertEquals("20001 /api/x?a", target(SHOP + "//api/x?a"));
        for (String path :
                List.of("/api/..", "/api/%2e%2E/x", "/api/..%2fx", "/api/..;/x", "/./api", "/%61pi", "/api%2Fx")) {
            assertEquals("400", target(SHOP + path), path);
        }
        assertEquals("20000 /", target(PREVIEW, "-H", "Host: Shop.Example.test.:8443"));
        assertEquals("400", redirect(SHOP, "--http1.1", "-H", "Host: shop.example.test/api"));
        assertEquals("404", target(SHOP, "-H", "Host: shop.example.test.example.test"));
        assertEquals("curl 35", target("https://unknown.example.test"), "the wildcard serves only routed names");
        assertEquals("2", curl(SHOP, "-o", "/dev/null", "-w", "%{http_version}"));

        assertEquals("308 " + SHOP + "/a?b", redirect("http://shop.example.test/a?b"));
        assertEquals("404", target("http://unknown.example.test"));
        assertEquals(
                "a-B_1." + proxy.report().orElseThrow().thumbprint(),
                curl("http://new.example.test/.well-known/acme-challenge/a-B_1"));
        assertEquals("404", target("http://new.example.test/.well-known/acme-challenge/<b>"));
        assertEquals(ProxyPlan.USER, Files.getAttribute(Path.of("/proc", pid()), "unix:uid"));
    }

    @Test
    void onlyATrustedProxyCanNameTheClient() {
        String[] claims = Stream.of(
                        "X-Forwarded-For X_Forwarded_For X-Forwarded_For X-Forwarded-Host Forwarded X-Real-IP X_Real-IP Api_Key"
                                .split(" "))
                .map(name -> name + ": a")
                .toArray(String[]::new);
        assertEquals(
                "{api_key=a, x-forwarded-for=127.0.0.1, x-forwarded-host=shop.example.test, x-forwarded-proto=https}",
                headers(SHOP, claims));
        assertEquals("400", target(SHOP, "-H", "X.Forwarded.For: a"));
        assertEquals("308 " + SHOP + "/", redirect("http://shop.example.test", "-H", "X-Forwarded-Proto: https"));

        serve(ROUTES, List.of("127.0.0.1"));
        assertEquals(
                "{api_key=a, forwarded=a, x-forwarded-for=a, 127.0.0.1, x-forwarded-host=a, x-forwarded-proto=https, x-real-ip=a}",
                headers(SHOP, claims));
        assertEquals("20000 /", target("http://shop.example.test", "-H", "X-Forwarded-Proto: https"));
        serve(ROUTES, List.of("192.0.2.0/24"));
        assertTrue(headers(SHOP, claims).contains("x-forwarded-for=127.0.0.1,"));
    }

    @Test
    void clientGetsNoTunnelForUncheckedRequests() {
        assertTrue(redirect(
                        SHOP,
                        "--http1.1",
                        "-X",
                        "CONNECT",
                        "--request-target",
                        "shop.example.test:443",
                        "-H",
                        "Host: shop.example.test:443")
                .startsWith("405"));
        for (String protocol : List.of("websocket", "h2c", "websocket, H2C")) {
            String seen = curl(
                    SHOP,
                    "--http1.1",
                    "-H",
                    "Connection: Upgrade",
                    "-H",
                    "Upgrade: " + protocol,
                    "-H",
                    "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==");
            assertTrue(seen.startsWith("20000 "), seen);
            assertEquals(protocol.equals("websocket"), seen.contains("upgrade="), seen);
        }
    }

    @Test
    void onlyARequestWithoutEffectsIsRepeatedIfTheGuestCloses() throws IOException {
        assertEquals("20000 /", target(SHOP, "-H", "Drop: get"));
        assertEquals("502", target(SHOP, "-H", "Drop: post", "-d", "body"));
        assertEquals("502", target(PREVIEW, "-H", "Drop: preview", "-b", COOKIE, "-d", "body"));
        assertEquals(Set.of("get", "post", "preview"), dropped);
        assertEquals(List.of("2 1", "0 0", "1 1"), counts());
    }

    @Test
    void previewNeedsItsKeyWhichNeverReachesTheGuest() {
        assertEquals("403", target(PREVIEW));
        for (int i = 0; i < 10; i++) {
            assertEquals("403", target(PREVIEW, "-d", "body"));
        }
        assertEquals("403", target(PREVIEW + "/?stardust-key=" + Sha256.of("secret"), "-H", "Stardust-Key: public"));
        assertEquals("403", target(SHOP, "-H", "Host: PR.example.test:443", "-b", "__Host-stardust-key="));
        assertEquals(
                "302 " + PREVIEW + "//a?b=1&c=2 " + COOKIE
                        + "; Path=/; Max-Age=2592000; Secure; HttpOnly; SameSite=Lax",
                redirect(PREVIEW + "//a?b=1&stardust-key=secret&c=2"));
        assertEquals("20002 /hook", target(PREVIEW + "/hook?stardust-key=secret", "-d", "body"));
        assertTrue(headers(PREVIEW, "Stardust-Key: secret").startsWith("{x-forwarded-for="));
        assertTrue(headers(PREVIEW, "Cookie: " + COOKIE).startsWith("{x-forwarded-for="));
        assertFalse(headers(SHOP, "Stardust-Key: secret").contains("secret"));
        assertTrue(headers(PREVIEW, "Cookie: a=1; " + COOKIE + "; " + COOKIE).startsWith("{x-forwarded-for="));
        assertTrue(headers(PREVIEW, "Cookie: " + COOKIE, "Referer: " + PREVIEW + "/a?b&stardust-key=secret")
                .startsWith("{referer=" + PREVIEW + "/a, x-"));
        for (String cookies : List.of("%s; a=1; b=2", "a=1; %s; b=2", "a=1; b=2; %s")) {
            String seen = headers(PREVIEW, "Cookie: " + cookies.replace("%s", COOKIE));
            assertTrue(seen.startsWith("{cookie=a=1; b=2, x-"), seen);
        }

        assertEquals(
                "200 " + PREVIEW + "/Cart?a",
                redirect(PREVIEW, "-b", COOKIE, "-H", "Go: http://Shop.example.test:80/Cart?a"));
        for (String other : List.of(SHOP + ".example.test/", "/shop.example.test", "https://a.test/?b=" + SHOP)) {
            assertEquals("200 " + other, redirect(PREVIEW, "-b", COOKIE, "-H", "Go: " + other));
        }
        serve(
                List.of(new Route(CLONE.host(), "/", "pr", CLONE.port(), new RouteEntry.Preview(null, Map.of()))),
                List.of());
        assertEquals("20002 /", target(PREVIEW));
    }

    @Test
    void oneProcessServesThroughChangesAndARestartOfTheNode() throws IOException {
        String pid = pid();
        certificate = certificate("2");
        assertEquals("curl 60", target(SHOP));
        assertEquals(
                RouterEntry.Proxy.digest(Map.of("own", "2")),
                serve(ROUTES, List.of()).certificates());
        assertEquals("20001 /api", target(SHOP + "/api"));

        proxy.close();
        proxy = newProxy(directory);
        serve(List.of(WEB), List.of());
        assertEquals("20000 /api", target(SHOP + "/api"));
        assertEquals("curl 35", target(PREVIEW));

        CertificateEntry good = certificate;
        certificate =
                new CertificateEntry(good.source(), good.names(), good.chain(), "x\n\nshow info", "3", 0, 0, null);
        RouterEntry.Proxy report = serve(ROUTES, List.of());
        assertTrue(report.problem().startsWith("cannot load the certificate own: "), report.problem());
        assertNotEquals(RouterEntry.Proxy.digest(Map.of("own", "3")), report.certificates());
        assertEquals("20000 /", target(SHOP), "with the previous certificate");
        certificate = good;
        assertEquals(null, serve(ROUTES, List.of()).problem());
        assertEquals("403", target(PREVIEW));
        assertEquals(pid, pid());

        ProcessHandle.of(Long.parseLong(pid)).orElseThrow().destroyForcibly();
        eventually(() -> assertEquals("curl 7", target(SHOP)));
        hasClusterKey = false;
        serve(ROUTES, List.of());
        assertEquals("20001 /api", target(SHOP + "/api"), "from the files");

        proxy.follow(null);
        eventually(() -> assertFalse(proxy.report().isPresent()));
        assertEquals("curl 7", target(SHOP));
    }

    @Test
    void proxyOfAnotherVersionIsReplaced() throws IOException {
        Path files = directory.resolve("proxy");
        List<String> command = new ArrayList<>(PidFile.commandLine(Long.parseLong(pid())));
        int file = command.indexOf("-f") + 1;
        command.set(
                file,
                Files.copy(Path.of(command.get(file)), files.resolve("old.cfg")).toString());
        command.addAll(List.of("-sf", pid()));
        router.runner().run(command, "");
        String old = pid();

        serve(ROUTES, List.of());
        assertNotEquals(old, pid());
        eventually(() -> assertFalse(PidFile.commandLine(Long.parseLong(old)).contains("-f")));
        assertEquals("20001 /api", target(SHOP + "/api"));
    }

    @Test
    void updatedProgramReplacesTheProxyAndAnIdleClientIsStillServed() throws Exception {
        List<String> command = new ArrayList<>(PidFile.commandLine(Long.parseLong(pid())));
        Path program =
                Files.copy(Path.of(command.get(0)), onDisk.resolve("haproxy"), StandardCopyOption.COPY_ATTRIBUTES);
        command.set(0, program.toString());
        String first = pid();
        command.addAll(List.of("-sf", first));
        router.runner().run(command, "");
        eventually(() -> assertFalse(PidFile.commandLine(Long.parseLong(first)).contains("-f")));
        String old = pid();
        serve(ROUTES, List.of("127.0.0.1"));
        assertEquals(old, pid());

        try (Socket client = router.call(() -> new Socket(InetAddress.getLoopbackAddress(), 80))) {
            assertEquals("HTTP/1.1 200 OK", head(client));
            Files.delete(program);
            serve(ROUTES, List.of());
            assertNotEquals(old, pid());
            eventually(() -> assertFalse(router.run("ss -Htlnp").contains("pid=" + old + ",")));
            assertEquals("HTTP/1.1 200 OK", head(client));
        }
        assertEquals("20001 /api", target(SHOP + "/api", "-d", "body"));
    }

    /** Sends a request as a trusted proxy, and returns the status line; null if the connection has closed. */
    private static String head(Socket client) throws IOException {
        String request = "HEAD / HTTP/1.1\r\nHost: shop.example.test\r\nX-Forwarded-Proto: https\r\n\r\n";
        client.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
        return new BufferedReader(new InputStreamReader(client.getInputStream(), StandardCharsets.US_ASCII))
                .lines()
                .takeWhile(line -> !line.isEmpty())
                .reduce((status, header) -> status)
                .orElse(null);
    }

    @Test
    void keysAreWrittenOnlyToMemory() throws IOException {
        proxy.close();
        IngressProxy.remove(directory.resolve("proxy"));
        proxy = newProxy(onDisk);
        serve(List.of(WEB), List.of());
        assertEquals("20000 /", target(SHOP));
        try (Stream<Path> files = Files.list(onDisk.resolve("proxy"))) {
            assertEquals(Files.getFileStore(onDisk).type().equals("tmpfs"), files.anyMatch(file -> file.toString()
                    .endsWith(".pem")));
        }
    }

    @Test
    @Tag("soak")
    void requestWaitsLongerForAPreviewThatIsFallingAsleep() throws Exception {
        backends.forEach(backend -> backend.stop(0));
        Future<String> preview = CompletableFuture.supplyAsync(() -> target(PREVIEW, "-b", COOKIE, "-d", "body"));
        assertEquals("503", target(SHOP));
        assertEquals("503", target(SHOP));
        startBackend(CLONE);
        assertEquals("20002 /", preview.get());
        assertEquals(List.of("2 2", "0 0", "1 0"), counts());
    }

    private List<String> counts() throws IOException {
        return proxy.counts().stream()
                .map(counts -> counts.requests() + " " + counts.errors())
                .toList();
    }

    @Test
    void countsResponsesAndClosesIdleConnectionsToGuests() throws IOException {
        curl(SHOP, SHOP, SHOP + "/api");
        curl(SHOP, "-H", "Fail: yes");
        eventually(() -> assertEquals("", router.run("ss -Htn state established dport = :20000")));
        assertEquals(List.of("3 1", "1 0", "0 0"), counts());

        serve(List.of(new Route("bank.example.test", "/", "bank", WEB.port(), null), API), List.of());
        assertEquals(List.of("0 0", "1 0"), counts(), "a reused port starts at 0");
    }
}
