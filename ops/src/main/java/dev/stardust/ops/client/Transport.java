package dev.stardust.ops.client;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.MapperFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.json.JsonMapper;
import dev.stardust.ops.client.StardustException.Code;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.net.Proxy;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.URLConnection;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManagerFactory;

/**
 * Sends requests to one node. It uses {@code HttpURLConnection}, which needs no closing and can check a certificate
 * against the cluster's CA without a host name. Thread-safe.
 */
final class Transport {
    static final ObjectMapper JSON = JsonMapper.builder()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .enable(DeserializationFeature.READ_UNKNOWN_ENUM_VALUES_USING_DEFAULT_VALUE)
            .enable(MapperFeature.ACCEPT_CASE_INSENSITIVE_ENUMS)
            .build();

    private static final int CONNECT_TIMEOUT_MS = 5_000;

    private final String address;
    private final String token;
    private final SSLSocketFactory tls;

    /** Whether the token may go to another machine without TLS. */
    private final boolean plainAllowed;

    /** Uses plain HTTP if {@code authority} is null. */
    Transport(String address, String token, Path authority, boolean plainAllowed) {
        this.address = address.replaceFirst("^https?://", "");
        this.plainAllowed = plainAllowed || address.startsWith("http://");
        if (!isHostAndPort(this.address)) {
            throw new StardustException(Code.USAGE, "the node's address must be HOST:PORT, not '" + address + "'");
        }
        if (authority == null && address.startsWith("https://")) {
            throw new StardustException(
                    Code.USAGE,
                    address + " needs the cluster's CA certificate: copy authority.pem from a node's data directory");
        }
        if (!token.matches("[ -~]+")) {
            throw new StardustException(
                    Code.USAGE, "the API token must be one line of text, as in a node's token file");
        }
        this.token = token;
        tls = authority == null ? null : trusting(authority);
    }

    private static boolean isHostAndPort(String address) {
        try {
            URI uri = new URI("http://" + address);
            return address.equals(uri.getHost() + ":" + uri.getPort()) && uri.getPort() <= 0xffff;
        } catch (URISyntaxException e) {
            return false;
        }
    }

    private static SSLSocketFactory trusting(Path authority) {
        try (InputStream in = Files.newInputStream(authority)) {
            Certificate certificate = CertificateFactory.getInstance("X.509").generateCertificate(in);
            KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
            store.load(null, null);
            store.setCertificateEntry("authority", certificate);
            TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
            trust.init(store);
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, trust.getTrustManagers(), null);
            return context.getSocketFactory();
        } catch (IOException | GeneralSecurityException e) {
            throw new StardustException(
                    Code.USAGE,
                    "cannot read the CA certificate " + authority + ": copy authority.pem from a node's data directory",
                    e);
        }
    }

    /** A request body that is a deployment file instead of JSON. */
    record DeploymentFile(String name, String text) {}

    /** Sends a request once, and returns its response. {@code body} is null except for a POST. */
    JsonNode send(String method, String path, Object body, Deadline deadline) {
        try {
            HttpURLConnection http = open(method, path, deadline);
            byte[] bytes = body == null ? null : prepareBody(http, body);
            http.connect();
            try {
                if (bytes != null) {
                    write(http, bytes, deadline);
                }
                return response(http);
            } catch (SocketTimeoutException e) {
                throw deadline.expired();
            }
        } catch (IOException e) {
            var unused = deadline.remainingMs(); // Throws if the deadline caused the failure.
            String remedy = e instanceof SSLException
                    ? "check that the node uses TLS, and that the CA certificate is from its cluster"
                    : "check the address, and that the node is running";
            throw new StardustException(
                    Code.UNREACHABLE,
                    "cannot reach the node at " + address + " (" + e.getMessage() + "): " + remedy,
                    e);
        }
    }

    /** A socket has no timeout for writes, so the deadline closes the connection. */
    private static void write(HttpURLConnection http, byte[] bytes, Deadline deadline) throws IOException {
        CompletableFuture<Void> written = new CompletableFuture<>();
        var unused = written.orTimeout(deadline.remainingMs() + 1L, TimeUnit.MILLISECONDS)
                .exceptionallyAsync(late -> {
                    http.disconnect();
                    return null;
                });
        try (OutputStream out = http.getOutputStream()) {
            out.write(bytes);
        } finally {
            written.complete(null);
        }
    }

    /** Starts a job and returns its result. */
    JsonNode job(String method, String path, Object body, Deadline deadline) {
        String poll =
                "/jobs/" + escape(send(method, path, body, deadline).path("job").asText()) + "?waitMs=1000";
        while (true) {
            JsonNode job = send("GET", poll, null, deadline);
            switch (job.path("state").asText()) {
                case "done" -> {
                    return job.path("result");
                }
                case "failed" -> throw StardustException.of(job);
                default -> deadline.pause(); // An older node ignores waitMs.
            }
        }
    }

    private HttpURLConnection open(String method, String path, Deadline deadline) throws IOException {
        URI uri = URI.create((tls == null ? "http://" : "https://") + address + "/v1" + path);
        HttpURLConnection http = (HttpURLConnection)
                (tls == null && !plainAllowed ? openLocally(uri) : uri.toURL().openConnection());
        if (http instanceof HttpsURLConnection https) {
            https.setSSLSocketFactory(tls);
            https.setHostnameVerifier((name, session) -> true); // The cluster's CA signs only its own nodes.
        }
        http.setInstanceFollowRedirects(false);
        http.setConnectTimeout(Math.min(CONNECT_TIMEOUT_MS, deadline.remainingMs()));
        http.setReadTimeout(deadline.remainingMs());
        http.setRequestMethod(method);
        http.setRequestProperty("User-Agent", "stardust-client");
        http.setRequestProperty("Authorization", "Bearer " + token);
        http.setRequestProperty("X-Stardust-User", escape(System.getProperty("user.name", "")));
        return http;
    }

    /** Checks each request, because the address of a name can change. A proxy could be on another machine. */
    private URLConnection openLocally(URI uri) throws IOException {
        InetAddress host = InetAddress.getByName(uri.getHost());
        if (!host.isLoopbackAddress() && !host.isAnyLocalAddress() && NetworkInterface.getByInetAddress(host) == null) {
            throw new StardustException(
                    Code.REFUSED,
                    "cannot send the token to " + address
                            + " in plain text: copy authority.pem from a node's data directory"
                            + " next to the token file. For a cluster without TLS, use the address http://" + address);
        }
        return uri.toURL().openConnection(Proxy.NO_PROXY);
    }

    private static byte[] prepareBody(HttpURLConnection http, Object body) throws IOException {
        byte[] bytes;
        if (body instanceof DeploymentFile file) {
            http.setRequestProperty("Content-Type", "application/yaml; charset=utf-8");
            http.setRequestProperty("X-File-Name", escape(file.name()));
            bytes = file.text().getBytes(StandardCharsets.UTF_8);
        } else {
            http.setRequestProperty("Content-Type", "application/json");
            bytes = JSON.writeValueAsBytes(body);
        }
        http.setDoOutput(true);
        http.setFixedLengthStreamingMode(bytes.length); // Also keeps the JDK from repeating a failed POST.
        return bytes;
    }

    private JsonNode response(HttpURLConnection http) throws IOException {
        int status = http.getResponseCode();
        if (status == HttpURLConnection.HTTP_UNAUTHORIZED) {
            throw new StardustException(
                    Code.REFUSED,
                    "the node at " + address + " rejects the API token: use the token file of its cluster");
        }
        try (InputStream in = status < 400 ? http.getInputStream() : http.getErrorStream()) {
            boolean json = in != null && String.valueOf(http.getContentType()).startsWith("application/json");
            JsonNode body = json ? JSON.readTree(in.readAllBytes()) : JSON.missingNode();
            if (status < 300 && body.isContainerNode()) {
                return body;
            }
            throw body.hasNonNull("message")
                    ? StardustException.of(body)
                    : new StardustException(
                            Code.INTERNAL,
                            "unexpected response from " + address + " (HTTP " + status
                                    + "): check that it is a Stardust node");
        }
    }

    static <T> T read(JsonNode json, Class<T> type) {
        try {
            return JSON.treeToValue(json, type);
        } catch (JsonProcessingException e) {
            throw new StardustException(Code.INTERNAL, "cannot parse the node's response: " + e.getMessage(), e);
        }
    }

    static String escape(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8).replace("+", "%20");
    }
}
