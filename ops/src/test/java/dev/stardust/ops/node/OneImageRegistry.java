package dev.stardust.ops.node;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.stardust.ops.resource.Api;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/** An image registry on loopback that serves one tiny image as the tag {@code latest} of every repository. */
final class OneImageRegistry implements AutoCloseable {
    private static final String TYPE = "application/vnd.oci.image.";

    private final HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    private final Map<String, byte[]> files = new ConcurrentHashMap<>();
    private volatile Runnable beforeNextResponse = () -> {};

    OneImageRegistry() throws IOException {
        server.createContext("/", this::respond);
        server.start();
    }

    String host() {
        return "127.0.0.1:" + server.getAddress().getPort();
    }

    void beforeNextResponse(Runnable action) {
        beforeNextResponse = action;
    }

    /** Replaces the image by one with this command. */
    void publish(String command) throws IOException, NoSuchAlgorithmException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (TarArchiveOutputStream tar = new TarArchiveOutputStream(bytes)) {
            tar.putArchiveEntry(new TarArchiveEntry(command));
            tar.closeArchiveEntry();
        }
        Map<String, Object> layer = blob("layer.v1.tar", bytes.toByteArray());
        Map<String, Object> root = Map.of("type", "layers", "diff_ids", List.of(layer.get("digest")));
        Map<String, Object> settings = Map.of(
                "os", "linux", "architecture", "amd64", "config", Map.of("Cmd", List.of(command)), "rootfs", root);
        Map<String, Object> config = blob("config.v1+json", Api.JSON.writeValueAsBytes(settings));
        files.put(
                "latest",
                Api.JSON.writeValueAsBytes(Map.of("schemaVersion", 2, "config", config, "layers", List.of(layer))));
    }

    private Map<String, Object> blob(String type, byte[] bytes) throws NoSuchAlgorithmException {
        String digest = "sha256:"
                + HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
        files.put(digest, bytes);
        return Map.of("mediaType", TYPE + type, "digest", digest, "size", bytes.length);
    }

    private void respond(HttpExchange http) throws IOException {
        try (http) {
            beforeNextResponse.run();
            beforeNextResponse = () -> {};
            byte[] file = files.get(http.getRequestURI().getPath().replaceFirst(".*/", ""));
            if (file == null) {
                http.sendResponseHeaders(404, -1);
            } else {
                http.sendResponseHeaders(200, file.length);
                http.getResponseBody().write(file);
            }
        }
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
