package dev.stardust.chunk.distribution;

import dev.stardust.chunk.http.ConnectionSetupException;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.http.Proxies;
import dev.stardust.chunk.oci.Leading;
import dev.stardust.cluster.protocol.ClusterException;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** A site on a static web server. Range requests are optional, and only a push needs HEAD and PUT. */
public final class WebSite implements Site {
    /** The environment variable with the {@code Authorization} header of a push. */
    public static final String AUTHORIZATION = "STARDUST_PUSH_AUTHORIZATION";

    private static final int CONNECT_MS = 10_000;
    private static final int READ_MS = 15_000;
    /** A server that is slower on average counts as stalled. */
    private static final int MIN_BYTES_PER_MS = 4;

    private static final int MAX_REDIRECTS = 5;
    private static final Set<Integer> REDIRECTS = Set.of(301, 302, 303, 307, 308);
    private static final Set<Integer> ABSENT = Set.of(404, 410);

    private static final Set<Integer> TEMPORARY = Set.of(408, 429, 500, 502, 503, 504);

    private final URI base;
    private final HttpAccess access;
    private final String authorization;

    /** Creates a client. {@code authorization} is the value of that header, or null. */
    public WebSite(String url, HttpAccess access, String authorization) throws DistributionException {
        base = parse(url);
        this.access = access;
        this.authorization = authorization;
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
        return request("GET", path, null, http -> body(http, maxBytes));
    }

    @Override
    public Optional<Part> read(String path, int offset, int length) throws IOException {
        // Content-Range needs no check, because the chunks of a wrong range fail their verification.
        return request(
                "GET",
                path,
                "bytes=" + offset + "-" + (offset + length - 1),
                http -> http.getResponseCode() == HttpURLConnection.HTTP_PARTIAL
                        ? new Part(offset, ByteBuffer.wrap(body(http, length)))
                        : new Part(0, ByteBuffer.wrap(body(http, Repository.MAX_PACK_BYTES))));
    }

    @Override
    public boolean has(String path, int sizeBytes) throws IOException {
        return request("HEAD", path, null, http -> http.getContentLengthLong() == sizeBytes)
                .orElse(false);
    }

    private interface Response<T> {
        T read(HttpURLConnection http) throws IOException;
    }

    private <T> Optional<T> request(String method, String path, String range, Response<T> response) throws IOException {
        URI url = URI.create(base + "/" + path);
        for (int redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
            HttpURLConnection http = connect(method, url, request -> {
                if (range != null) {
                    request.setRequestProperty("Range", range);
                }
                if (!Repository.isImmutable(path)) {
                    request.setRequestProperty("Cache-Control", "no-cache");
                }
            });
            try {
                int status = access.proxies().status(url, http);
                if (status == HttpURLConnection.HTTP_OK || status == HttpURLConnection.HTTP_PARTIAL) {
                    return Optional.of(response.read(http));
                }
                String location = http.getHeaderField("Location");
                http.disconnect();
                if (ABSENT.contains(status)) {
                    return Optional.empty();
                }
                if (status == HttpURLConnection.HTTP_FORBIDDEN) {
                    throw new ForbiddenException(this + "/" + path);
                }
                if (!REDIRECTS.contains(status) || location == null) {
                    throw failure(
                            status,
                            method,
                            path,
                            "check the URL. A pull needs public files, and a push takes its credentials from "
                                    + AUTHORIZATION);
                }
                url = Leading.follow("the server of " + this, base, url, location, access.proxies());
            } catch (ClusterException e) {
                throw new DistributionException(e.getMessage(), e);
            } catch (IOException e) {
                http.disconnect();
                throw e;
            }
        }
        throw new DistributionException("the server of " + this + " redirects too many times: check the URL");
    }

    private static byte[] body(HttpURLConnection http, int maxBytes) throws IOException {
        long startNs = System.nanoTime();
        long announced = Math.min(http.getContentLengthLong(), maxBytes);
        byte[] bytes = new byte[announced < 0 ? maxBytes : (int) announced];
        try (InputStream in = http.getInputStream()) {
            int done = 0;
            while (done < bytes.length) {
                int n = in.read(bytes, done, bytes.length - done);
                if (n < 0 && announced < 0) {
                    return Arrays.copyOf(bytes, done);
                }
                if (n < 0) {
                    throw new EOFException("the response was truncated");
                }
                done += n;
                if (TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs) > READ_MS + done / MIN_BYTES_PER_MS) {
                    throw new IOException("the server is too slow");
                }
            }
            return bytes;
        }
    }

    @Override
    public void write(String path, byte[] bytes) throws IOException {
        URI url = URI.create(base + "/" + path);
        HttpURLConnection http = connect("PUT", url, request -> {
            request.setDoOutput(true);
            request.setFixedLengthStreamingMode(bytes.length);
            request.setRequestProperty("Content-Type", Repository.contentType(path));
            request.setRequestProperty("Cache-Control", Repository.cacheControl(path));
        });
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

    private HttpURLConnection connect(String method, URI url, Proxies.Request more) throws IOException {
        boolean sameOrigin =
                url.getScheme().equals(base.getScheme()) && url.getAuthority().equals(base.getAuthority());
        try {
            return access.connect(url, base.getAuthority(), http -> {
                http.setRequestMethod(method);
                http.setConnectTimeout(CONNECT_MS);
                http.setReadTimeout(READ_MS);
                http.setRequestProperty("Accept", "*/*");
                http.setRequestProperty("Accept-Encoding", "identity");
                if (authorization != null && sameOrigin) {
                    http.setRequestProperty("Authorization", authorization);
                }
                more.configure(http);
            });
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
