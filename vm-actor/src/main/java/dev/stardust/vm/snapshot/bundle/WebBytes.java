package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.http.ConnectionSetupException;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.http.RangeException;
import dev.stardust.chunk.http.RangeReader;
import dev.stardust.chunk.http.WebClient;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Reads a bundle from a web server with HTTP range requests (RFC 9110, section 14). The ranges grow during sequential
 * reads.
 */
final class WebBytes implements BundleBytes {
    private static final int MOST_AHEAD = 4 << 20;
    private static final int MOST_WINDOWS = 8;
    private static final int MOST_PORT = 65_535;
    private static final long LONGEST_READ_NS = TimeUnit.MINUTES.toNanos(3);
    private static final RetryPolicy REQUESTS =
            RetryPolicy.everyMs(300).doublingTo(Duration.ofSeconds(1)).attempts(3);

    private final WebClient web;
    private final RangeReader reader;

    /** Recently fetched ranges, newest first, so that several sequential readers can interleave. Guarded by itself. */
    private final Deque<Window> windows = new ArrayDeque<>();

    /** The validators of the first response. Null until that response, and empty if it has none. */
    private volatile String validators;

    private record Window(long at, ByteBuffer bytes) {
        long end() {
            return at + bytes.limit();
        }
    }

    WebBytes(String typed, HttpAccess access) throws IOException {
        URI address = parse(typed);
        web = new WebClient(access, address, null);
        reader = new RangeReader(range -> web.send("GET", address, range));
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
        return reader.size();
    }

    @Override
    public Optional<String> version() {
        return Optional.of(validators).filter(text -> !text.isEmpty());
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
        try {
            return REQUESTS.call(WebBytes::isTemporary, () -> request(at, most, beganNs));
        } catch (BundleException e) {
            throw e;
        } catch (RangeException e) {
            throw e.reason() == RangeException.Reason.CHANGED
                    ? new BundleException(this + " changed on the server while it was being read: try again", e)
                    : unsuitable("returned the wrong byte range");
        } catch (ConnectionSetupException e) {
            throw new BundleException("cannot read " + this + ": " + e.getMessage(), e);
        } catch (ClusterException | IllegalArgumentException e) {
            throw new BundleException(e.getMessage(), e);
        } catch (IOException e) {
            throw new BundleException(
                    "cannot read " + this + " ("
                            + String.valueOf(e.getMessage()).replaceAll("\\p{Cntrl}", "?")
                            + "): check the address, or try again later",
                    e);
        }
    }

    private static boolean isTemporary(Exception e) {
        return e instanceof ConnectionSetupException setup
                ? setup.isRetryable()
                : e instanceof IOException && !(e instanceof BundleException || e instanceof RangeException);
    }

    private byte[] request(long at, int most, long beganNs) throws IOException {
        try (RangeReader.Response response = reader.get(at, most)) {
            requirePart(response.status());
            if (reader.size() < 0) {
                throw unsuitable("returned the wrong byte range");
            }
            if (validators == null) {
                validators = Stream.of("ETag", "Last-Modified")
                        .map(response.connection()::getHeaderField)
                        .filter(Objects::nonNull)
                        .collect(Collectors.joining(" "));
            }
            return response.bytes(most, received -> {
                if (System.nanoTime() - beganNs > LONGEST_READ_NS) {
                    throw unsuitable("is too slow");
                }
            });
        }
    }

    private BundleException unsuitable(String why) {
        return new BundleException("the server of " + this + " " + why + ": download the file and use the local copy");
    }

    private void requirePart(int status) throws IOException {
        if (status >= HttpURLConnection.HTTP_INTERNAL_ERROR) {
            throw new IOException("the server returned HTTP " + status);
        }
        if (status == HttpURLConnection.HTTP_OK) {
            throw unsuitable("does not support range requests");
        }
        if (status != HttpURLConnection.HTTP_PARTIAL) {
            throw new BundleException("the server of " + this + " returned HTTP " + status + ": check the URL");
        }
    }

    @Override
    public String toString() {
        return web.toString();
    }

    @Override
    public void close() {
        // The JVM manages keep-alive connections.
    }
}
