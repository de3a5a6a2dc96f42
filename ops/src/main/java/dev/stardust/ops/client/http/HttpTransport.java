package dev.stardust.ops.client.http;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLSocketFactory;

/**
 * Sends requests to the API of one node. It uses {@code HttpURLConnection}, which needs no closing, can check a
 * certificate without a host name, and loads 650 ms faster than {@code java.net.http}. Thread-safe.
 *
 * @param address the node's host:port
 * @param tls null for plain HTTP
 * @param verifiesName whether the certificate must name the host. The cluster's own CA signs only its nodes, so its
 *     certificates need no such check
 */
public record HttpTransport(String address, SSLSocketFactory tls, boolean verifiesName, Connector connector) {
    public static final int CONNECT_TIMEOUT_MS = 5_000;

    /** Connects to the node, directly or through a proxy. */
    @FunctionalInterface
    public interface Connector {
        /** Opens a connection, applies {@code setup} to it, and connects it. */
        HttpURLConnection connect(URI url, Setup setup) throws IOException;

        /** Returns the status of the response. */
        default int status(URI url, HttpURLConnection http) throws IOException {
            return http.getResponseCode();
        }
    }

    /** Sets the method, headers and timeouts of a request. */
    @FunctionalInterface
    public interface Setup {
        void apply(HttpURLConnection http) throws IOException;
    }

    /**
     * An API request.
     *
     * @param path the path below {@code /v1}, with its query
     * @param body null for none
     */
    public record Request(String method, String path, Map<String, String> headers, byte[] body) {}

    /** A response with any status. The JDK drops the body of a 401 response to a request that had a body. */
    public record Response(int status, Map<String, List<String>> headers, byte[] body) {
        /** Returns the values of a header in their order. The case of the name does not matter. */
        public List<String> values(String header) {
            return headers.getOrDefault(header, List.of());
        }

        /** Returns the first value of a header, or null. */
        public String header(String name) {
            return values(name).isEmpty() ? null : values(name).get(0);
        }

        public boolean isJson() {
            return String.valueOf(header("Content-Type")).startsWith("application/json");
        }
    }

    /** Escapes a path segment or a query value. */
    public static String escape(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8).replace("+", "%20");
    }

    /** Returns the scheme and the address. */
    public String origin() {
        return (tls == null ? "http://" : "https://") + address;
    }

    /** Sends a request once. The upload may take any time. An empty token is not sent. */
    public Response send(Request request, String token, int readTimeoutMs) throws IOException {
        URI url = url(request);
        HttpURLConnection http = connector.connect(url, opened -> configure(opened, request, token, readTimeoutMs));
        write(http, request);
        return read(url, http);
    }

    /** Like {@link #send}, but the upload also fails when the remaining time has passed. */
    public Response sendWithin(Request request, String token, IntSupplier remainingMs) throws IOException {
        URI url = url(request);
        HttpURLConnection http =
                connector.connect(url, opened -> configure(opened, request, token, remainingMs.getAsInt()));
        if (request.body() != null) {
            // A socket has no timeout for writes, so a timer closes the connection.
            CompletableFuture<Void> written = new CompletableFuture<>();
            var unused = written.orTimeout(remainingMs.getAsInt() + 1L, TimeUnit.MILLISECONDS)
                    .exceptionallyAsync(late -> {
                        http.disconnect();
                        return null;
                    });
            try {
                write(http, request);
            } finally {
                written.complete(null);
            }
        }
        return read(url, http);
    }

    private URI url(Request request) {
        return URI.create(origin() + "/v1" + request.path());
    }

    private void configure(HttpURLConnection http, Request request, String token, int timeoutMs) throws IOException {
        if (http instanceof HttpsURLConnection https) {
            https.setSSLSocketFactory(tls);
            if (!verifiesName) {
                https.setHostnameVerifier((name, session) -> true);
            }
        }
        http.setInstanceFollowRedirects(false); // The token is for this node only.
        http.setConnectTimeout(Math.min(CONNECT_TIMEOUT_MS, timeoutMs));
        http.setReadTimeout(timeoutMs);
        http.setRequestMethod(request.method());
        if (!token.isEmpty()) {
            http.setRequestProperty("Authorization", "Bearer " + token);
        }
        http.setRequestProperty("X-Stardust-User", escape(System.getProperty("user.name", "")));
        request.headers().forEach(http::setRequestProperty);
        if (request.body() != null) {
            http.setDoOutput(true);
            http.setFixedLengthStreamingMode(request.body().length); // Also keeps the JDK from repeating a failed POST.
        }
    }

    private static void write(HttpURLConnection http, Request request) throws IOException {
        if (request.body() != null) {
            try (OutputStream out = http.getOutputStream()) {
                out.write(request.body());
            }
        }
    }

    private Response read(URI url, HttpURLConnection http) throws IOException {
        int status = connector.status(url, http);
        Map<String, List<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        for (int i = 0; http.getHeaderField(i) != null; i++) { // getHeaderFields() reverses repeated headers.
            if (http.getHeaderFieldKey(i) != null) {
                headers.computeIfAbsent(http.getHeaderFieldKey(i), name -> new ArrayList<>())
                        .add(http.getHeaderField(i));
            }
        }
        try (InputStream in = status < 400 ? http.getInputStream() : http.getErrorStream()) {
            return new Response(status, headers, in == null ? new byte[0] : in.readAllBytes());
        }
    }
}
