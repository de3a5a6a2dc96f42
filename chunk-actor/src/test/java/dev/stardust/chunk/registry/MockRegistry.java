package dev.stardust.chunk.registry;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import javax.net.ssl.SSLContext;

/** An in-process image registry on a loopback port, whose responses tests can override. */
final class MockRegistry implements AutoCloseable {
    static final ObjectMapper JSON = new ObjectMapper();
    static final String MANIFEST = "application/vnd.oci.image.manifest.v1+json";
    static final String INDEX = "application/vnd.oci.image.index.v1+json";

    /** Overrides a response. Returns false to let the registry respond. */
    @FunctionalInterface
    interface Instead {
        boolean answer(HttpExchange http, String path) throws IOException;
    }

    final Map<String, byte[]> files = new ConcurrentHashMap<>();

    /** The requests received: method, path, range and authorization. */
    final List<String> asked = new CopyOnWriteArrayList<>();

    volatile Instead instead = (http, path) -> false;

    private final HttpServer server;
    private final ExecutorService threads = Executors.newCachedThreadPool();

    MockRegistry() throws IOException {
        this(null);
    }

    /** Creates a registry that uses TLS, unless {@code tls} is null. */
    MockRegistry(SSLContext tls) throws IOException {
        InetSocketAddress address = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        server = tls == null ? HttpServer.create(address, 0) : HttpsServer.create(address, 0);
        if (server instanceof HttpsServer https) {
            https.setHttpsConfigurator(new HttpsConfigurator(tls));
        }
        server.setExecutor(threads);
        server.createContext("/", this::handle);
        server.start();
    }

    int port() {
        return server.getAddress().getPort();
    }

    String host() {
        return "127.0.0.1:" + port();
    }

    Source source() {
        return new Source(host(), "team/app", true);
    }

    Reference reference() {
        return new Reference(host(), "team/app", "1", null);
    }

    private void handle(HttpExchange http) throws IOException {
        try (http) {
            String path = http.getRequestURI().toString();
            asked.add(http.getRequestMethod() + " " + path + " "
                    + http.getRequestHeaders().getFirst("Range") + " "
                    + http.getRequestHeaders().getFirst("Authorization"));
            if (instead.answer(http, path)) {
                return;
            }
            byte[] file = files.get(path);
            if (file == null) {
                send(
                        http,
                        404,
                        "{\"errors\":[{\"code\":\"UNKNOWN\",\"message\":\"unknown here\"}]}"
                                .getBytes(StandardCharsets.UTF_8));
                return;
            }
            String range = http.getRequestHeaders().getFirst("Range");
            int from = range == null ? 0 : Integer.parseInt(range.replaceAll("\\D", ""));
            if (range != null) {
                http.getResponseHeaders().set("Content-Range", "bytes " + from + "-" + (file.length - 1) + "/*");
            }
            send(http, range == null ? 200 : 206, Arrays.copyOfRange(file, from, file.length));
        }
    }

    static boolean send(HttpExchange http, int status, byte[] body) throws IOException {
        http.sendResponseHeaders(status, body.length == 0 ? -1 : body.length);
        if (body.length > 0 && !http.getRequestMethod().equals("HEAD")) {
            try (OutputStream out = http.getResponseBody()) {
                out.write(body);
            }
        }
        return true;
    }

    static boolean redirect(HttpExchange http, String to) throws IOException {
        http.getResponseHeaders().set("Location", to);
        return send(http, 307, new byte[0]);
    }

    static boolean challenge(HttpExchange http, String challenge) throws IOException {
        http.getResponseHeaders().set("WWW-Authenticate", challenge);
        return send(http, 401, new byte[0]);
    }

    /** Adds a blob and returns its descriptor. */
    Map<String, Object> blob(String type, byte[] bytes) {
        files.put("/v2/team/app/blobs/" + Blob.of(bytes).digest(), bytes);
        return descriptor(type, bytes);
    }

    private static Map<String, Object> descriptor(String type, byte[] bytes) {
        return Map.of("mediaType", type, "digest", Blob.of(bytes).digest(), "size", bytes.length);
    }

    /** Adds a tagged image and returns the descriptor of its manifest. */
    Map<String, Object> image(String tag, String architecture, byte[]... layers) throws IOException {
        byte[] config = JSON.writeValueAsBytes(Map.of(
                "os",
                "linux",
                "architecture",
                architecture,
                "rootfs",
                Map.of(
                        "diff_ids",
                        Arrays.stream(layers)
                                .map(layer -> Blob.of(layer).digest())
                                .toList())));
        byte[] manifest = JSON.writeValueAsBytes(Map.of(
                "schemaVersion",
                2,
                "config",
                blob("application/vnd.oci.image.config.v1+json", config),
                "layers",
                Arrays.stream(layers).map(layer -> blob("tar", layer)).toList()));
        return manifest(tag, MANIFEST, manifest);
    }

    Map<String, Object> manifest(String tag, String type, byte[] manifest) {
        files.put("/v2/team/app/manifests/" + tag, manifest);
        files.put("/v2/team/app/manifests/" + Blob.of(manifest).digest(), manifest);
        return descriptor(type, manifest);
    }

    long count(String words) {
        return asked.stream().filter(each -> each.contains(words)).count();
    }

    @Override
    public void close() {
        server.stop(0);
        threads.shutdownNow();
    }
}
