package dev.stardust.vm.bundle;

import dev.stardust.chunk.http.ConnectionSetupException;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.oci.Leading;
import dev.stardust.cluster.protocol.ClusterException;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads a bundle from a web server with HTTP range requests (RFC 9110, section 14). The ranges grow during sequential
 * reads.
 */
final class WebBytes implements BundleBytes {
    private static final Pattern RANGE = Pattern.compile("(?i)bytes ([0-9]{1,18})-([0-9]{1,18})/([0-9]{1,18})");
    private static final int MOST_AHEAD = 4 << 20;
    private static final int MOST_WINDOWS = 8;
    private static final int MOST_PORT = 65_535;
    private static final int CONNECT_MS = 10_000;
    private static final int READ_MS = 15_000;
    private static final long LONGEST_READ_NS = TimeUnit.MINUTES.toNanos(3);
    private static final Set<Integer> REDIRECTS = Set.of(301, 302, 303, 307, 308);
    private static final int MOST_REDIRECTS = 5;
    private static final int TRIES = 3;
    private static final long REST_NS = TimeUnit.MILLISECONDS.toNanos(300);

    private final URI address;
    private final HttpAccess access;
    private volatile long size = -1;

    /** Recently fetched ranges, newest first, so that several sequential readers can interleave. Guarded by itself. */
    private final Deque<Window> windows = new ArrayDeque<>();

    private record Window(long at, ByteBuffer bytes) {
        long end() {
            return at + bytes.limit();
        }
    }

    WebBytes(String typed, HttpAccess access) throws IOException {
        this.access = access;
        address = parse(typed);
        window(0, BundleFormat.HEADER_BYTES, System.nanoTime());
    }

    private static URI parse(String typed) throws BundleException {
        try {
            URI address = new URI(typed);
            if (address.getHost() == null || address.getUserInfo() != null || address.getPort() > MOST_PORT) {
                throw new URISyntaxException(
                        typed, "it needs a host and a valid port, and must not contain credentials");
            }
            return new URI(address.toASCIIString());
        } catch (URISyntaxException e) {
            throw new BundleException(
                    "invalid bundle URL, expected one like https://example.com/web.smolmachine: " + e.getReason(), e);
        }
    }

    @Override
    public long size() {
        return size;
    }

    @Override
    public byte[] read(long at, int length) throws IOException {
        long beganNs = System.nanoTime();
        byte[] bytes = new byte[length];
        for (int done = 0; done < length; ) {
            long next = at + done;
            Window window = window(next, length - done, beganNs);
            int n = (int) Math.min(length - done, window.end() - next);
            window.bytes().get((int) (next - window.at()), bytes, done, n);
            done += n;
        }
        return bytes;
    }

    /** Returns a range that contains the byte at {@code at}, fetching it if necessary. */
    private Window window(long at, int wanted, long beganNs) throws IOException {
        int length = wanted;
        synchronized (windows) {
            for (Window known : windows) {
                if (known.at() <= at && at < known.end()) {
                    return known;
                }
                if (known.end() == at) {
                    length = Math.max(length, 2 * known.bytes().limit());
                }
            }
            windows.removeIf(known -> known.end() == at);
        }
        Window fetched = new Window(at, ByteBuffer.wrap(fetch(at, Math.min(MOST_AHEAD, length), beganNs)));
        synchronized (windows) {
            windows.addFirst(fetched);
            if (windows.size() > MOST_WINDOWS) {
                windows.removeLast();
            }
        }
        return fetched;
    }

    /** Fetches between one and {@code most} bytes, with retries. */
    private byte[] fetch(long at, int most, long beganNs) throws IOException {
        for (int tried = 1; ; tried++) {
            try {
                return follow(at, most, beganNs);
            } catch (BundleException e) {
                throw e;
            } catch (ConnectionSetupException e) {
                if (!e.isRetryable() || tried == TRIES) {
                    throw new BundleException("cannot read " + this + ": " + e.getMessage(), e);
                }
            } catch (ClusterException | IllegalArgumentException e) {
                throw new BundleException(e.getMessage(), e);
            } catch (IOException e) {
                if (tried == TRIES) {
                    throw new BundleException(
                            "cannot read " + this + " ("
                                    + String.valueOf(e.getMessage()).replaceAll("\\p{Cntrl}", "?")
                                    + "): check the address, or try again later",
                            e);
                }
            }
            LockSupport.parkNanos(tried * REST_NS);
        }
    }

    private byte[] follow(long at, int most, long beganNs) throws IOException {
        URI next = address;
        for (int led = 0; led <= MOST_REDIRECTS; led++) {
            HttpURLConnection http = open(next, at, most);
            try {
                if (!REDIRECTS.contains(access.proxies().status(next, http))
                        || http.getHeaderField("Location") == null) {
                    return part(http, at, most, beganNs);
                }
                String to = http.getHeaderField("Location");
                http.disconnect();
                next = Leading.follow("the server of " + this, address, next, to, access.proxies());
            } catch (IOException e) {
                http.disconnect();
                throw e;
            }
        }
        throw new BundleException("the server of " + this + " redirects too many times: check the URL");
    }

    private HttpURLConnection open(URI where, long at, int most) throws IOException {
        return access.connect(where, address.getAuthority(), http -> {
            http.setConnectTimeout(CONNECT_MS);
            http.setReadTimeout(READ_MS);
            http.setRequestProperty("Range", "bytes=" + at + "-" + (at + most - 1));
            http.setRequestProperty("Accept", "*/*");
            http.setRequestProperty("Accept-Encoding", "identity");
        });
    }

    private byte[] part(HttpURLConnection http, long at, int most, long beganNs) throws IOException {
        requirePart(http.getResponseCode());
        Matcher range = RANGE.matcher(String.valueOf(http.getHeaderField("Content-Range")));
        long length =
                range.matches() && Long.parseLong(range.group(1)) == at ? Long.parseLong(range.group(2)) - at + 1 : 0;
        if (length < 1 || length > most) {
            throw new BundleException("the server of " + this
                    + " returned the wrong byte range: download the file and use the local copy");
        }
        long total = Long.parseLong(range.group(3));
        if (size >= 0 && total != size) {
            throw new BundleException(this + " changed on the server while it was being read: try again");
        }
        size = total;
        try (InputStream in = http.getInputStream()) {
            byte[] bytes = new byte[(int) length];
            for (int done = 0; done < length; ) {
                int n = in.read(bytes, done, bytes.length - done);
                if (n < 0) {
                    throw new EOFException("the response was truncated");
                }
                if (System.nanoTime() - beganNs > LONGEST_READ_NS) {
                    throw new BundleException(
                            "the server of " + this + " is too slow: download the file and use the local copy");
                }
                done += n;
            }
            return bytes;
        }
    }

    private void requirePart(int status) throws IOException {
        if (status >= HttpURLConnection.HTTP_INTERNAL_ERROR) {
            throw new IOException("the server returned HTTP " + status);
        }
        if (status == HttpURLConnection.HTTP_OK) {
            throw new BundleException("the server of " + this
                    + " does not support range requests: download the file and use the local copy");
        }
        if (status != HttpURLConnection.HTTP_PARTIAL) {
            throw new BundleException("the server of " + this + " returned HTTP " + status + ": check the URL");
        }
    }

    /** Omits the query, which may contain a token. */
    @Override
    public String toString() {
        return address.getScheme() + "://" + address.getRawAuthority() + address.getRawPath();
    }

    @Override
    public void close() {
        // The JVM manages keep-alive connections.
    }
}
