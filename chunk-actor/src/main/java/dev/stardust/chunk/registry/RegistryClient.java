package dev.stardust.chunk.registry;

import dev.stardust.chunk.format.BadArchiveException;
import dev.stardust.chunk.http.ConnectionSetupException;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.http.RangeException;
import dev.stardust.chunk.http.RangeReader;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import javax.net.ssl.SSLException;

/**
 * An OCI distribution client for one repository of an image registry. It handles authentication, redirects, retries and
 * resumed downloads. Thread safe.
 */
final class RegistryClient {
    private static final int MAX_REDIRECTS = 5;
    private static final RetryPolicy REQUESTS =
            RetryPolicy.everyMs(2_000).doublingTo(Duration.ofSeconds(8)).attempts(4);
    private static final RetryPolicy DOWNLOADS = RetryPolicy.STEADY.attempts(4);
    private static final int MAX_WAIT_S = 60;
    private static final int MAX_TAGS_SHOWN = 10;

    private static final int HTTP_TOO_MANY = 429;
    private static final int HTTP_RANGE = 416;

    private final Source source;
    private final Http requests;
    private final Authorization authorization;

    /**
     * Authorizations for the hosts that the registry redirects to, by origin. Each token goes only to the origin that
     * asked for it.
     */
    private final Map<String, Authorization> redirected = new ConcurrentHashMap<>();

    /**
     * Creates a client.
     *
     * @param login null for anonymous access
     * @param actions {@code pull}, or {@code pull,push}
     */
    RegistryClient(Source source, Login login, String actions, HttpAccess access) {
        this.source = source;
        requests = new Http(access, source);
        authorization = new Authorization(requests, source, login, actions);
    }

    Source source() {
        return source;
    }

    /**
     * Sends a request. Authenticates when challenged, follows redirects, and retries with a delay when rate-limited.
     *
     * @param body null for none
     * @return the response, with any status
     * @throws ClusterException if the registry is unreachable
     */
    HttpURLConnection send(String method, URI address, Map<String, String> headers, Path body) throws IOException {
        URI at = address;
        Set<Authorization> renewed = new HashSet<>();
        int redirects = 0;
        for (Retry retry = REQUESTS.start(); ; ) {
            Authorization current = authorizationFor(at);
            String shown = current.header();
            HttpURLConnection http;
            int status;
            try {
                http = requests.send(method, at, with(headers, shown), body);
                status = Http.status(http);
            } catch (ConnectionSetupException e) {
                if (!e.isRetryable() || !retry.failed()) {
                    throw unreachable(at, e);
                }
                continue;
            } catch (ConnectException | UnknownHostException | SSLException e) {
                throw unreachable(at, e);
            } catch (IOException e) {
                if (!retry.failed()) {
                    throw new ClusterException(
                            ErrorCode.TIMEOUT,
                            "the connection to the registry " + source.host() + " was interrupted: " + e.getMessage(),
                            e);
                }
                continue;
            }
            String location = http.getHeaderField("Location");
            if (status == HttpURLConnection.HTTP_UNAUTHORIZED && renewed.add(current)) {
                Http.error(http);
                if (!current.renew(at, shown, Http.headers(http, "WWW-Authenticate"))) {
                    return http;
                }
            } else if (status / 100 == 3 && location != null && body == null) {
                if (++redirects > MAX_REDIRECTS) {
                    throw new IOException(
                            "the registry " + source.host() + " redirected more than " + MAX_REDIRECTS + " times");
                }
                at = requests.follow(at, location);
            } else if ((status == HTTP_TOO_MANY
                            || status == HttpURLConnection.HTTP_UNAVAILABLE
                            || HttpAccess.isOriginFailure(status))
                    && retry.failed()) {
                await(http, REQUESTS.delay(retry.failures()));
            } else {
                return http;
            }
        }
    }

    private Authorization authorizationFor(URI at) {
        return isOwn(at)
                ? authorization
                : redirected.computeIfAbsent(origin(at), origin -> authorization.forRedirectTo(at.getAuthority()));
    }

    private boolean isOwn(URI at) {
        return origin(at).equals(origin(source.address("")));
    }

    private static String origin(URI at) {
        return (at.getScheme() + "://" + at.getAuthority())
                .toLowerCase(Locale.ROOT)
                .replaceFirst("^(https://.*):443$|^(http://.*):80$", "$1$2");
    }

    /** Returns the URL that answered, after all redirects. */
    private static URI addressOf(HttpURLConnection http) {
        return URI.create(http.getURL().toString());
    }

    private static Map<String, String> with(Map<String, String> headers, String shown) {
        Map<String, String> all = new LinkedHashMap<>(headers);
        if (shown != null) {
            all.put("Authorization", shown);
        }
        return all;
    }

    private ClusterException unreachable(URI at, IOException e) {
        String why = e instanceof UnknownHostException
                ? "its host name cannot be resolved"
                : e instanceof SSLException && !source.plain() && isOwn(at) && !isTlsAlert(e)
                        ? "it does not answer with TLS (" + e.getMessage()
                                + "). If it serves plain HTTP, use --plain-http"
                        : String.valueOf(e.getMessage());
        return new ClusterException(
                ErrorCode.REFUSED, "cannot reach the registry " + at.getAuthority() + ": " + why, e);
    }

    /** A server that sends an alert does speak TLS, but wants another version or a client certificate. */
    private static boolean isTlsAlert(IOException e) {
        return String.valueOf(e.getMessage()).contains("alert");
    }

    private void await(HttpURLConnection http, Duration backOff) throws IOException {
        long seconds = retryAfter(http.getHeaderField("Retry-After"), backOff.toSeconds());
        Http.error(http);
        if (seconds > MAX_WAIT_S) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the registry " + source.host()
                            + " is rate-limiting requests or temporarily unavailable: try again in " + seconds + " s"
                            + (authorization.login() == null ? "; logged-in users often have a higher limit" : ""));
        }
        pause(seconds);
    }

    /** Seconds, or a date. */
    static long retryAfter(String header, long otherwise) {
        if (header == null) {
            return otherwise;
        }
        if (header.matches("[0-9]{1,9}")) {
            return Long.parseLong(header);
        }
        try {
            Instant then = Instant.from(DateTimeFormatter.RFC_1123_DATE_TIME.parse(header));
            return Math.max(0, Duration.between(Instant.now(), then).toSeconds());
        } catch (DateTimeParseException e) {
            return otherwise;
        }
    }

    private static void pause(long seconds) throws InterruptedIOException {
        try {
            TimeUnit.SECONDS.sleep(seconds);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        }
    }

    /** Fetches a small resource, or returns null if it does not exist. */
    byte[] find(String rest, Map<String, String> headers) throws IOException {
        HttpURLConnection http = send("GET", source.address(rest), headers, null);
        int status = Http.status(http);
        if (status == HttpURLConnection.HTTP_OK) {
            return Http.bytes(http);
        }
        if (status == HttpURLConnection.HTTP_NOT_FOUND) {
            Http.error(http);
            return null;
        }
        throw failure(http, rest);
    }

    /** Builds the user's error for a failed request. */
    static ClusterException failure(Source source, Authorization by, int status, String body, String what) {
        String said = errorDetail(body);
        String host = source.host();
        if (isDenial(status)) {
            if (by.redirectedTo() != null) {
                return new ClusterException(
                        ErrorCode.REFUSED,
                        "the registry " + host + " redirects " + source.repository() + " to " + by.redirectedTo()
                                + ", which refuses access" + said
                                + ". Logins are not forwarded: if it is a registry, log in to "
                                + by.redirectedTo() + " and use the image's name there");
            }
            String why = by.withheldFrom() != null
                    ? "the login was not sent to the token server " + by.withheldFrom()
                            + ", because it is in another domain"
                    : by.login() == null
                            ? "check that the repository exists, and log in with 'podman login " + host
                                    + "' or 'docker login " + host + "'"
                            : "the login of " + by.login().user() + " is wrong or lacks permission";
            return new ClusterException(
                    ErrorCode.REFUSED,
                    "the registry " + host + " denies access to " + source.repository() + said + ": " + why);
        }
        return new ClusterException(
                ErrorCode.REFUSED,
                "the registry " + host + " returned HTTP " + status + said + " to the request for " + what
                        + " in repository " + source.repository());
    }

    /** Returns the first error message of a registry's response, in parentheses, or an empty string. */
    private static String errorDetail(String body) {
        try {
            String message = JsonMappers.STRICT
                    .readTree(body)
                    .path("errors")
                    .path(0)
                    .path("message")
                    .asText();
            return message.isEmpty() ? "" : " (" + Reference.printable(message) + ")";
        } catch (IOException e) {
            return "";
        }
    }

    ClusterException failure(HttpURLConnection http, String what) throws IOException {
        return failure(source, authorizationFor(addressOf(http)), Http.status(http), Http.error(http), what);
    }

    /** Builds the error for a missing image, listing the available tags. */
    ClusterException missing(String version) throws IOException {
        byte[] list = find("tags/list", Map.of());
        List<String> tags = new ArrayList<>();
        if (list != null) {
            JsonMappers.STRICT.readTree(list).path("tags").forEach(tag -> tags.add(Reference.printable(tag.asText())));
        }
        String there = String.join(", ", tags.subList(0, Math.min(tags.size(), MAX_TAGS_SHOWN)));
        return new ClusterException(
                ErrorCode.NOT_FOUND,
                tags.isEmpty()
                        ? "the registry " + source.host() + " has no repository " + source.repository()
                        : "the registry " + source.host() + " has no version " + version + " of " + source.repository()
                                + "; available tags: " + there + (tags.size() > MAX_TAGS_SHOWN ? " and others" : ""));
    }

    /** Requests the API's root. An anonymous token, or the response of another host, proves nothing about the login. */
    boolean acceptsLogin() throws IOException {
        HttpURLConnection http;
        try {
            http = send("GET", source.address(""), Map.of(), null);
        } catch (ClusterException e) {
            if (authorization.wasDenied()) {
                return false;
            }
            throw e;
        }
        int status = Http.status(http);
        http.disconnect();
        if (authorization.withheldFrom() != null || !isOwn(addressOf(http))) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot check the login: the registry " + source.host()
                            + " refers to a server in another domain, which does not get logins. Log in to that server");
        }
        if (status != HttpURLConnection.HTTP_OK && !isDenial(status)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot check the login: " + source.host() + " returned HTTP " + status
                            + ". Check that it is an image registry");
        }
        return status == HttpURLConnection.HTTP_OK;
    }

    static boolean isDenial(int status) {
        return status == HttpURLConnection.HTTP_UNAUTHORIZED || status == HttpURLConnection.HTTP_FORBIDDEN;
    }

    /** Whether it has a blob. */
    boolean has(Blob blob) throws IOException {
        return Http.status(send("HEAD", source.address("blobs/" + blob.digest()), Map.of(), null))
                == HttpURLConnection.HTTP_OK;
    }

    /**
     * Downloads the rest of a blob into a partial file, resuming after interruptions.
     *
     * @param added receives the bytes downloaded, and negative numbers for discarded bytes
     */
    void download(Blob blob, Path part, LongConsumer added) throws IOException {
        for (Retry retry = DOWNLOADS.start(); size(part) < blob.size(); ) {
            long before = size(part);
            IOException why = null;
            try {
                continueWith(blob, part, before, added);
            } catch (SocketTimeoutException e) {
                why = e;
            } catch (BadArchiveException | InterruptedIOException e) {
                throw e;
            } catch (IOException e) {
                why = e;
            }
            if (size(part) == blob.size() || size(part) - before >= RangeReader.LEAST_BYTES) {
                retry.reset();
            } else if (retry.failed()) {
                pause(DOWNLOADS.delay().toSeconds());
            } else {
                throw new ClusterException(
                        ErrorCode.TIMEOUT,
                        "a layer download from the registry " + source.host() + " keeps failing at byte " + size(part)
                                + " of " + blob.size() + (why == null ? "" : " (" + why.getMessage() + ")")
                                + ": try again to resume the download",
                        why);
            }
        }
    }

    private static long size(Path file) throws IOException {
        return Files.exists(file) ? Files.size(file) : 0;
    }

    private void continueWith(Blob blob, Path part, long have, LongConsumer added) throws IOException {
        RangeReader reader =
                new RangeReader(range -> send("GET", source.address("blobs/" + blob.digest()), range, null));
        try (RangeReader.Response response = reader.get(have, RangeReader.TO_END)) {
            if (response.hasContent()) {
                added.accept(response.offset() - have);
                copy(response, blob, part, added);
                return;
            }
            if (response.status() != HTTP_RANGE) {
                throw failure(response.connection(), "a layer");
            }
        } catch (RangeException e) {
            if (e.reason() == RangeException.Reason.TOO_LONG) {
                throw new BadArchiveException(
                        blob.digest() + " is longer than its declared size of " + blob.size() + " bytes", e);
            }
        }
        // The registry cannot resume at this offset, so the next attempt requests the whole blob.
        Files.deleteIfExists(part);
        added.accept(-have);
    }

    private static void copy(RangeReader.Response response, Blob blob, Path part, LongConsumer added)
            throws IOException {
        try (FileChannel out = FileChannel.open(part, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            out.truncate(response.offset()).position(response.offset());
            FreeSpaceReserve reserve = new FreeSpaceReserve(part.getParent());
            response.copyTo(blob.size(), piece -> {
                int n = piece.remaining();
                while (piece.hasRemaining()) {
                    out.write(piece);
                }
                added.accept(n);
                reserve.recordWrite(n);
                if (Thread.currentThread().isInterrupted()) {
                    throw new InterruptedIOException(
                            "the download was cancelled because another layer could not be fetched");
                }
            });
        }
    }

    /** Uploads a blob. */
    void upload(Blob blob, Path file) throws IOException {
        HttpURLConnection begun = send("POST", source.address("blobs/uploads/"), Map.of(), null);
        String location = begun.getHeaderField("Location");
        if (Http.status(begun) != HttpURLConnection.HTTP_ACCEPTED || location == null) {
            throw failure(begun, "a new layer upload");
        }
        URI to = requests.follow(addressOf(begun), location);
        URI whole = URI.create(to + (to.getRawQuery() == null ? "?" : "&") + "digest=" + blob.digest());
        HttpURLConnection sent = send("PUT", whole, Map.of("Content-Type", "application/octet-stream"), file);
        if (Http.status(sent) != HttpURLConnection.HTTP_CREATED) {
            throw failure(sent, "the upload of a layer");
        }
    }
}
