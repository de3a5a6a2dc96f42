package dev.stardust.vm.bundle;

import java.util.regex.Matcher;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.io.EOFException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.concurrent.locks.LockSupport;

/** A bundle on a web server, read by ranges (RFC 9110, 14), which grow while it is read in order. */
final class WebBytes implements BundleBytes {
    private static final Pattern RANGE = Pattern.compile("(?i)bytes ([0-9]{1,18})-([0-9]{1,18})/([0-9]{1,18})");
    private static final int MOST_AHEAD = 4 << 20;
    private static final int MOST_PORT = 65_535;
    private static final int CONNECT_MS = 10_000;
    private static final int READ_MS = 15_000;
    private static final int TRIES = 3;
    private static final long REST_NS = TimeUnit.MILLISECONDS.toNanos(300);

    private final URI address;
    private long size = -1;
    private long windowAt;
    private byte[] window;

    WebBytes(String typed) throws IOException {
        address = parse(typed);
        window = fetch(0, BundleFormat.HEADER_BYTES);
    }

    private static URI parse(String typed) throws BundleException {
        try {
            URI address = new URI(typed);
            if (address.getHost() == null || address.getUserInfo() != null || address.getPort() > MOST_PORT) {
                throw new URISyntaxException(typed, "it needs a host, and takes no login");
            }
            return new URI(address.toASCIIString());
        } catch (URISyntaxException e) {
            throw new BundleException(
                    "that is no address like https://example.com/web.smolmachine: " + e.getReason(), e);
        }
    }

    @Override
    public long size() {
        return size;
    }

    @Override
    public byte[] read(long at, int length) throws IOException {
        byte[] bytes = new byte[length];
        for (int done = 0; done < length; ) {
            long next = at + done;
            long end = windowAt + window.length;
            if (next < windowAt || next >= end) {
                int ahead = next == end ? 2 * window.length : 0;
                window = fetch(next, Math.min(MOST_AHEAD, Math.max(length - done, ahead)));
                windowAt = next;
            }
            int from = (int) (next - windowAt);
            int n = Math.min(length - done, window.length - from);
            System.arraycopy(window, from, bytes, done, n);
            done += n;
        }
        return bytes;
    }

    /** From there on so many bytes, or fewer, but one at least. */
    private byte[] fetch(long at, int most) throws IOException {
        for (int tried = 1; ; tried++) {
            HttpURLConnection http = (HttpURLConnection) address.toURL().openConnection();
            try {
                return ask(http, at, most);
            } catch (IOException e) {
                http.disconnect();
                if (e instanceof BundleException) {
                    throw e;
                }
                if (tried == TRIES) {
                    throw new BundleException(
                            "cannot read " + this + " (" + String.valueOf(e.getMessage()).replaceAll("\\p{Cntrl}", "?")
                                    + "): check the address, or try again later",
                            e);
                }
                LockSupport.parkNanos(tried * REST_NS);
            }
        }
    }

    private byte[] ask(HttpURLConnection http, long at, int most) throws IOException {
        http.setConnectTimeout(CONNECT_MS);
        http.setReadTimeout(READ_MS);
        http.setRequestProperty("Range", "bytes=" + at + "-" + (at + most - 1));
        http.setRequestProperty("Accept", "*/*");
        http.setRequestProperty("Accept-Encoding", "identity");
        requirePart(http.getResponseCode());
        Matcher range = RANGE.matcher(String.valueOf(http.getHeaderField("Content-Range")));
        long length = range.matches() && Long.parseLong(range.group(1)) == at
                ? Long.parseLong(range.group(2)) - at + 1
                : 0;
        if (length < 1 || length > most) {
            throw new BundleException("the server of " + this + " sends other parts than are asked for: download the file");
        }
        long total = Long.parseLong(range.group(3));
        if (size >= 0 && total != size) {
            throw new BundleException(this + " was replaced while it was read: try again");
        }
        size = total;
        try (InputStream in = http.getInputStream()) {
            byte[] bytes = in.readNBytes((int) length);
            if (bytes.length < length) {
                throw new EOFException("the answer broke off");
            }
            return bytes;
        }
    }

    private void requirePart(int status) throws IOException {
        if (status >= HttpURLConnection.HTTP_INTERNAL_ERROR) {
            throw new IOException("its server answers " + status);
        }
        if (status == HttpURLConnection.HTTP_OK) {
            throw new BundleException("the server of " + this + " sends no parts of files (ranges): download the file");
        }
        if (status != HttpURLConnection.HTTP_PARTIAL) {
            // Java follows no way from http to https, nor back.
            throw new BundleException("the server of " + this + " answers " + status + ": check the address"
                    + (status < HttpURLConnection.HTTP_BAD_REQUEST ? ", and whether it begins with https" : ""));
        }
    }

    /** Without its query, which may have a token. */
    @Override
    public String toString() {
        return address.getScheme() + "://" + address.getRawAuthority() + address.getRawPath();
    }

    @Override
    public void close() {
        // Connections that are kept alive are the JVM's.
    }
}
