package dev.stardust.chunk.http;

import dev.stardust.chunk.http.RangeException.Reason;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads byte ranges of one file from an untrusted HTTP server (RFC 9110, section 14). A partial response must start at
 * the requested offset, must not exceed the requested length, and must state the same file size as the
 * first one. A body is never read beyond the caller's limit. Thread-safe.
 */
public final class RangeReader {
    /** The length of a range that ends with the file. */
    public static final long TO_END = Long.MAX_VALUE;

    /** The minimum progress of a response per minute. A slower response counts as stalled. */
    public static final long LEAST_BYTES = 1 << 16;

    private static final int PIECE_BYTES = 1 << 16;
    private static final Pattern CONTENT_RANGE =
            Pattern.compile("(?i)bytes ([0-9]{1,18})-([0-9]{1,18})/(?:([0-9]{1,18})|\\*)");

    private final Transport transport;
    /** The size that the first partial response stated, -1 if it stated none, or null before that response. */
    private Long size;

    /** Sends the requests for the file, and handles authentication and redirects. */
    @FunctionalInterface
    public interface Transport {
        /** Sends a GET request with these additional headers, and returns the final response with any status. */
        HttpURLConnection get(Map<String, String> headers) throws IOException;
    }

    /** Observes a body while it arrives, and may stop the transfer with an exception. */
    @FunctionalInterface
    public interface Progress {
        void received(long totalBytes) throws IOException;
    }

    /** Consumes a body piece by piece. The buffer is valid only during the call. */
    @FunctionalInterface
    public interface Sink {
        void accept(ByteBuffer piece) throws IOException;
    }

    public RangeReader(Transport transport) {
        this.transport = transport;
    }

    /** Returns the file's size according to the partial responses, or -1 if none has stated it. */
    public synchronized long size() {
        return size == null ? -1 : size;
    }

    /**
     * Requests a range. The whole file is requested without a {@code Range} header, which suits every cache.
     *
     * @return the response, with any status
     * @throws RangeException if a partial response has the wrong range, or the file has changed
     */
    public Response get(long offset, long length) throws IOException {
        String last = length == TO_END ? "" : Long.toString(offset + length - 1);
        HttpURLConnection http = transport.get(
                offset == 0 && length == TO_END ? Map.of() : Map.of("Range", "bytes=" + offset + "-" + last));
        try {
            int status = http.getResponseCode();
            return status == HttpURLConnection.HTTP_PARTIAL
                    ? new Response(http, status, offset, checkedLength(http, offset, length))
                    : new Response(http, status, 0, http.getContentLengthLong());
        } catch (IOException e) {
            http.disconnect();
            throw e;
        }
    }

    private synchronized long checkedLength(HttpURLConnection http, long offset, long most) throws RangeException {
        Matcher range = CONTENT_RANGE.matcher(String.valueOf(http.getHeaderField("Content-Range")));
        boolean starts = range.matches() && Long.parseLong(range.group(1)) == offset;
        long length = starts ? Long.parseLong(range.group(2)) - offset + 1 : 0;
        if (length < 1 || length > most) {
            throw new RangeException(Reason.WRONG_RANGE);
        }
        // Entity tags are not compared: they differ between the servers of a load balancer, and callers verify the
        // content.
        long stated = range.group(3) == null ? -1 : Long.parseLong(range.group(3));
        if (size == null) {
            size = stated;
        } else if (size != stated) {
            throw new RangeException(Reason.CHANGED);
        }
        return length;
    }

    /** A response whose body has not been read. Not thread-safe. */
    public static final class Response implements AutoCloseable {
        private final HttpURLConnection http;
        private final int status;
        private final long offset;
        private final long announcedBytes;
        private long minuteStartNs = System.nanoTime();
        private long minuteBytes;
        private boolean reusable;

        private Response(HttpURLConnection http, int status, long offset, long announcedBytes) {
            this.http = http;
            this.status = status;
            this.offset = offset;
            this.announcedBytes = announcedBytes;
        }

        public int status() {
            return status;
        }

        /** Returns whether the body is the whole file or a range of it, and not an error page. */
        public boolean hasContent() {
            return status == HttpURLConnection.HTTP_OK || status == HttpURLConnection.HTTP_PARTIAL;
        }

        /** Returns the position of the body in the file, which is 0 if the server ignored the range. */
        public long offset() {
            return offset;
        }

        /** Returns the connection, for the details of an error response. */
        public HttpURLConnection connection() {
            return http;
        }

        /**
         * Reads the body, up to {@code maxBytes}.
         *
         * @throws EOFException if the body is shorter than the server announced
         */
        public byte[] bytes(int maxBytes, Progress progress) throws IOException {
            byte[] bytes = new byte[announcedBytes < 0 ? maxBytes : (int) Math.min(announcedBytes, maxBytes)];
            int done = 0;
            try (InputStream in = http.getInputStream()) {
                for (int n; done < bytes.length && (n = in.read(bytes, done, bytes.length - done)) >= 0; ) {
                    done += n;
                    progress.received(done);
                    requireProgress(n);
                }
            }
            if (done < bytes.length && announcedBytes >= 0) {
                throw new EOFException("the response was truncated");
            }
            reusable = true;
            return done < bytes.length ? Arrays.copyOf(bytes, done) : bytes;
        }

        /**
         * Streams the body. It may stop before the end of the file, and the caller then requests the rest.
         *
         * @throws RangeException if the body continues beyond {@code fileBytes}
         */
        public void copyTo(long fileBytes, Sink sink) throws IOException {
            byte[] piece = new byte[PIECE_BYTES];
            long left = fileBytes - offset;
            try (InputStream in = http.getInputStream()) {
                for (int n = in.read(piece); n >= 0; n = in.read(piece)) {
                    left -= n;
                    if (left < 0) {
                        throw new RangeException(Reason.TOO_LONG);
                    }
                    sink.accept(ByteBuffer.wrap(piece, 0, n));
                    requireProgress(n);
                }
            }
        }

        private void requireProgress(int received) throws IOException {
            minuteBytes += received;
            if (System.nanoTime() - minuteStartNs > TimeUnit.MINUTES.toNanos(1)) {
                if (minuteBytes < LEAST_BYTES) {
                    throw new IOException("received fewer than " + LEAST_BYTES + " bytes in a minute");
                }
                minuteBytes = 0;
                minuteStartNs = System.nanoTime();
            }
        }

        /** Keeps the connection for the next request only after {@link #bytes} has succeeded. */
        @Override
        public void close() {
            if (!reusable) {
                http.disconnect();
            }
        }
    }
}
