package dev.stardust.chunk.registry;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.http.RedirectPolicy;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpRetryException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * Sends single HTTP requests to an image registry. It uses {@code HttpURLConnection}, the only JDK client with a
 * timeout for each read.
 */
final class Http {
    private static final int CONNECT_MS = 10_000;
    private static final int READ_MS = 60_000;
    private static final int MAX_ERROR_BYTES = 1 << 16;
    static final int MAX_JSON_BYTES = 4 << 20;

    private final HttpAccess access;
    private final Source source;

    /** Sends the requests that belong to one registry, also to its token server and where it redirects. */
    Http(HttpAccess access, Source source) {
        this.access = access;
        this.source = source;
    }

    /**
     * Sends a request and waits for the status of the response; redirects are not followed.
     *
     * @param body null for none
     */
    HttpURLConnection send(String method, URI to, Map<String, String> headers, Path body) throws IOException {
        if (body == null && method.equals("POST")) {
            return post(to, headers, new byte[0]);
        }
        HttpURLConnection http = access.connect(to, source.host(), request -> {
            configure(request, method, headers);
            if (body != null) {
                request.setDoOutput(true);
                request.setFixedLengthStreamingMode(Files.size(body));
            }
        });
        if (body != null) {
            try (OutputStream out = http.getOutputStream()) {
                Files.copy(body, out);
            }
        }
        access.proxies().status(to, http);
        return http;
    }

    HttpURLConnection post(URI to, Map<String, String> headers, byte[] body) throws IOException {
        HttpURLConnection http = access.connect(to, source.host(), request -> {
            configure(request, "POST", headers);
            request.setDoOutput(true);
        });
        try (OutputStream out = http.getOutputStream()) {
            out.write(body);
        }
        access.proxies().status(to, http);
        return http;
    }

    private static void configure(HttpURLConnection http, String method, Map<String, String> headers)
            throws IOException {
        http.setConnectTimeout(CONNECT_MS);
        http.setReadTimeout(READ_MS);
        http.setUseCaches(false);
        http.setRequestMethod(method);
        http.setRequestProperty("Accept", "*/*");
        headers.forEach(http::setRequestProperty);
    }

    /** Resolves a location that the response from {@code from} names, if the registry may redirect there. */
    URI follow(URI from, String location) throws IOException {
        return RedirectPolicy.follow(
                "the registry " + source.host(), source.address(""), from, location, access.proxies());
    }

    static int status(HttpURLConnection http) throws IOException {
        try {
            return http.getResponseCode();
        } catch (HttpRetryException e) {
            return e.responseCode(); // The JDK would have to resend a streamed body.
        }
    }

    /** Reads a small response body completely. */
    static byte[] bytes(HttpURLConnection http) throws IOException {
        try (InputStream in = http.getInputStream()) {
            byte[] bytes = in.readNBytes(MAX_JSON_BYTES + 1);
            if (bytes.length > MAX_JSON_BYTES) {
                throw new IOException("the registry's response exceeds the limit of " + MAX_JSON_BYTES + " bytes");
            }
            return bytes;
        }
    }

    /** Reads an error response's body, which frees the connection for reuse. */
    static String error(HttpURLConnection http) {
        try (InputStream in = http.getErrorStream()) {
            return in == null ? "" : new String(in.readNBytes(MAX_ERROR_BYTES), StandardCharsets.UTF_8);
        } catch (IOException e) {
            return "";
        }
    }

    /** All values of a header, whatever case its name is in. */
    static List<String> headers(HttpURLConnection http, String name) {
        return http.getHeaderFields().entrySet().stream()
                .filter(header -> name.equalsIgnoreCase(header.getKey()))
                .flatMap(header -> header.getValue().stream())
                .toList();
    }
}
