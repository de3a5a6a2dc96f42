package dev.stardust.chunk.registry.published;

import dev.stardust.chunk.http.ConnectionSetupException;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.http.Proxies;
import dev.stardust.chunk.http.RangeException;
import dev.stardust.chunk.http.RangeReader;
import dev.stardust.chunk.http.WebClient;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** A site on a static web server. Range requests are optional, and only a push needs HEAD and PUT. */
public final class WebSite implements Site {
    /** The environment variable with the {@code Authorization} header of a push. */
    public static final String AUTHORIZATION = "STARDUST_PUSH_AUTHORIZATION";

    /** A server that is slower on average counts as stalled. */
    private static final int MIN_BYTES_PER_MS = 4;

    private static final Set<Integer> ABSENT = Set.of(404, 410);

    private static final Set<Integer> TEMPORARY = Set.of(408, 429, 500, 502, 503, 504);

    private final URI base;
    private final HttpAccess access;
    private final WebClient web;

    /** Creates a client. {@code authorization} is the value of that header, or null. */
    public WebSite(String url, HttpAccess access, String authorization) throws DistributionException {
        base = parse(url);
        this.access = access;
        web = new WebClient(access, base, authorization);
        if (authorization != null) {
            if (!authorization.matches("[ -~]+")) {
                throw new DistributionException(AUTHORIZATION + " must be one line, such as 'Bearer TOKEN'");
            }
            boolean local = base.getHost().equals("localhost")
                    || Proxies.literalAddress(base.getHost())
                            .filter(InetAddress::isLoopbackAddress)
                            .isPresent();
            if (!local && !base.getScheme().equals("https")) {
                throw new DistributionException(
                        "cannot send " + AUTHORIZATION + " to " + this + " in plain text: use an https:// URL");
            }
        }
    }

    private static URI parse(String url) throws DistributionException {
        try {
            URI uri = new URI(url.replaceFirst("/+$", ""));
            if (uri.getHost() == null
                    || uri.getPort() > 0xffff
                    || uri.getUserInfo() != null
                    || uri.getQuery() != null
                    || uri.getFragment() != null) {
                throw new URISyntaxException(url, "it needs a host, and must have no credentials or query");
            }
            return new URI(uri.toASCIIString());
        } catch (URISyntaxException e) {
            throw new DistributionException(
                    "invalid repository URL, expected one like https://example.com/images: " + e.getReason(), e);
        }
    }

    @Override
    public Optional<byte[]> read(String path, int maxBytes) throws IOException {
        return get(path, 0, RangeReader.TO_END, maxBytes)
                .map(part -> part.bytes().array());
    }

    @Override
    public Optional<Part> read(String path, int offset, int length) throws IOException {
        try {
            return get(path, offset, length, Repository.MAX_PACK_BYTES);
        } catch (RangeException e) {
            // Ranges are optional, so a server that gets them wrong is treated like one without them.
            return get(path, 0, RangeReader.TO_END, Repository.MAX_PACK_BYTES);
        }
    }

    @Override
    public boolean has(String path, int sizeBytes) throws IOException {
        HttpURLConnection http = send("HEAD", path, Map.of());
        boolean found = false;
        try {
            found = exists(http.getResponseCode(), "HEAD", path);
            return found && http.getContentLengthLong() == sizeBytes;
        } finally {
            if (!found) {
                http.disconnect();
            }
        }
    }

    private Optional<Part> get(String path, int offset, long length, int maxBytes) throws IOException {
        try (RangeReader.Response response = new RangeReader(range -> send("GET", path, range)).get(offset, length)) {
            if (!exists(response.status(), "GET", path)) {
                return Optional.empty();
            }
            long startNs = System.nanoTime();
            byte[] bytes = response.bytes(maxBytes, received -> {
                if (TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs)
                        > WebClient.READ_MS + received / MIN_BYTES_PER_MS) {
                    throw new IOException("the server is too slow");
                }
            });
            return Optional.of(new Part((int) response.offset(), ByteBuffer.wrap(bytes)));
        }
    }

    private HttpURLConnection send(String method, String path, Map<String, String> range) throws IOException {
        Map<String, String> headers = new HashMap<>(range);
        if (!Repository.isImmutable(path)) {
            headers.put("Cache-Control", "no-cache");
        }
        return reach(() -> web.send(method, URI.create(base + "/" + path), headers));
    }

    /** Returns whether the status reports a file or its absence, and throws for any other status. */
    private boolean exists(int status, String method, String path) throws IOException {
        if (status == HttpURLConnection.HTTP_OK || status == HttpURLConnection.HTTP_PARTIAL) {
            return true;
        }
        if (ABSENT.contains(status)) {
            return false;
        }
        if (status == HttpURLConnection.HTTP_FORBIDDEN) {
            throw new ForbiddenException(this + "/" + path);
        }
        throw failure(
                status,
                method,
                path,
                "check the URL. A pull needs public files, and a push takes its credentials from " + AUTHORIZATION);
    }

    @Override
    public void write(String path, byte[] bytes) throws IOException {
        URI url = URI.create(base + "/" + path);
        HttpURLConnection http = reach(() -> web.connect("PUT", url, request -> {
            request.setDoOutput(true);
            request.setFixedLengthStreamingMode(bytes.length);
            request.setRequestProperty("Content-Type", Repository.contentType(path));
            request.setRequestProperty("Cache-Control", Repository.cacheControl(path));
        }));
        try {
            try (OutputStream out = http.getOutputStream()) {
                out.write(bytes);
            }
            int status = access.proxies().status(url, http);
            if (status / 100 != 2) {
                throw failure(
                        status,
                        "PUT",
                        path,
                        switch (status) {
                            case 401, 403 -> "set " + AUTHORIZATION + " to credentials that may write there";
                            case 413 -> "raise the server's limit for request bodies";
                            default -> "allow PUT on the server, or push to a directory and copy the directory there";
                        });
            }
            http.getInputStream().close();
        } catch (IOException e) {
            http.disconnect();
            throw e;
        }
    }

    /** Turns the failures that a retry cannot fix into a {@link DistributionException}. */
    private HttpURLConnection reach(RetryPolicy.Work<HttpURLConnection, IOException> request) throws IOException {
        try {
            return request.run();
        } catch (ClusterException e) {
            throw new DistributionException(e.getMessage(), e);
        } catch (ConnectionSetupException e) {
            throw e.isRetryable() ? e : new DistributionException("cannot reach " + this + ": " + e.getMessage(), e);
        } catch (IllegalArgumentException e) {
            throw new DistributionException("the server of " + this + " redirects to an invalid URL", e);
        }
    }

    private IOException failure(int status, String method, String path, String remedy) {
        return TEMPORARY.contains(status) || HttpAccess.isOriginFailure(status) || status < 0
                ? new IOException("the server returned HTTP " + status)
                : new DistributionException(
                        method + " " + this + "/" + path + " returned HTTP " + status + ": " + remedy);
    }

    @Override
    public String toString() {
        return base.toString();
    }
}
