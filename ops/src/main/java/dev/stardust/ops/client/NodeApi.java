package dev.stardust.ops.client;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.MapperFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.json.JsonMapper;
import dev.stardust.ops.client.StardustException.Code;
import dev.stardust.ops.client.http.HttpTransport;
import dev.stardust.ops.client.http.HttpTransport.Request;
import dev.stardust.ops.client.http.HttpTransport.Response;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.Proxy;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.util.Map;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManagerFactory;

/** Calls the API of one node with JSON, and converts failures to {@link StardustException}. Thread-safe. */
final class NodeApi {
    static final ObjectMapper JSON = JsonMapper.builder()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .enable(DeserializationFeature.READ_UNKNOWN_ENUM_VALUES_USING_DEFAULT_VALUE)
            .enable(MapperFeature.ACCEPT_CASE_INSENSITIVE_ENUMS)
            .build();

    private final String address;
    private final String token;
    private final HttpTransport transport;

    /** Whether the token may go to another machine without TLS. */
    private final boolean plainAllowed;

    /** Uses plain HTTP if {@code authority} is null. */
    NodeApi(String address, String token, Path authority, boolean plainAllowed) {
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
        transport =
                new HttpTransport(this.address, authority == null ? null : trusting(authority), false, this::connect);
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

    /** Returns the node's {@code HOST:PORT}. */
    String address() {
        return address;
    }

    /** A request body that is a deployment file instead of JSON. */
    record DeploymentFile(String name, String text) {}

    /** Sends a request once, and returns its response. {@code body} is null except for a POST. */
    JsonNode send(String method, String path, Object body, Deadline deadline) {
        try {
            return json(transport.sendWithin(request(method, path, body), token, deadline::remainingMs));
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

    /** Starts a job and returns its result. */
    JsonNode job(String method, String path, Object body, Deadline deadline) {
        String poll = "/jobs/"
                + HttpTransport.escape(
                        send(method, path, body, deadline).path("job").asText()) + "?waitMs=1000";
        while (true) {
            JsonNode job = send("GET", poll, null, deadline);
            switch (job.path("state").asText()) {
                case "done" -> {
                    return job.path("result");
                }
                case "failed" -> throw StardustException.of(job);
                default -> deadline.pause();
            }
        }
    }

    private HttpURLConnection connect(URI uri, HttpTransport.Setup setup) throws IOException {
        HttpURLConnection http = (HttpURLConnection)
                (transport.tls() == null && !plainAllowed
                        ? openLocally(uri)
                        : uri.toURL().openConnection());
        http.setRequestProperty("User-Agent", "stardust-client");
        setup.apply(http);
        http.connect();
        return http;
    }

    /** Checks each request, because the address of a name can change. A proxy could be on another machine. */
    private URLConnection openLocally(URI uri) throws IOException {
        if (!HostLocations.isLocal(InetAddress.getByName(uri.getHost()))) {
            throw new StardustException(
                    Code.REFUSED,
                    "cannot send the token to " + address
                            + " in plain text: copy authority.pem from a node's data directory"
                            + " next to the token file. For a cluster without TLS, use the address http://" + address);
        }
        return uri.toURL().openConnection(Proxy.NO_PROXY);
    }

    private static Request request(String method, String path, Object body) throws IOException {
        if (body instanceof DeploymentFile file) {
            return new Request(
                    method,
                    path,
                    Map.of(
                            "Content-Type",
                            "application/yaml; charset=utf-8",
                            "X-File-Name",
                            HttpTransport.escape(file.name())),
                    file.text().getBytes(StandardCharsets.UTF_8));
        }
        if (body instanceof byte[] raw) {
            return new Request(method, path, Map.of("Content-Type", "application/octet-stream"), raw);
        }
        return body == null
                ? new Request(method, path, Map.of(), null)
                : new Request(method, path, Map.of("Content-Type", "application/json"), JSON.writeValueAsBytes(body));
    }

    private JsonNode json(Response response) throws IOException {
        int status = response.status();
        if (status == HttpURLConnection.HTTP_UNAUTHORIZED) {
            throw new StardustException(
                    Code.REFUSED,
                    "the node at " + address + " rejects the API token: use the token file of its cluster");
        }
        JsonNode body = response.isJson() ? JSON.readTree(response.body()) : JSON.missingNode();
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

    static <T> T read(JsonNode json, Class<T> type) {
        try {
            return JSON.treeToValue(json, type);
        } catch (JsonProcessingException e) {
            throw new StardustException(Code.INTERNAL, "cannot parse the node's response: " + e.getMessage(), e);
        }
    }
}
