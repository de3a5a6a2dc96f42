package dev.stardust.chunk.s3;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.store.file.BulkInputStream;
import dev.stardust.cluster.stream.BandwidthBudget;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.ProtocolException;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.TimeUnit;
import software.amazon.awssdk.http.AbortableInputStream;
import software.amazon.awssdk.http.ExecutableHttpRequest;
import software.amazon.awssdk.http.HttpExecuteRequest;
import software.amazon.awssdk.http.HttpExecuteResponse;
import software.amazon.awssdk.http.SdkHttpClient;
import software.amazon.awssdk.http.SdkHttpRequest;
import software.amazon.awssdk.http.SdkHttpResponse;

/** Sends the SDK's requests through {@link HttpAccess}, so that its proxy and certificate rules apply. */
final class SdkTransport implements SdkHttpClient {
    private static final int CONNECT_TIMEOUT_MS = 5_000;

    /** A transfer fails if one step takes longer. This also stops a server that trickles its response. */
    private static final int STEP_TIMEOUT_MS = 15_000;

    private static final int REJECTION_TIMEOUT_MS = 3_000;
    private static final int EXPECTATION_FAILED = 417;
    private static final int STEP_BYTES = 64 << 10;

    /** The SDK parses listings and errors in memory. */
    private static final long MAX_DOCUMENT_BYTES = 8 << 20;

    private final HttpAccess access;

    private final BandwidthBudget budget;

    SdkTransport(HttpAccess access, BandwidthBudget budget) {
        this.budget = budget;
        this.access = access;
    }

    @Override
    public ExecutableHttpRequest prepareRequest(HttpExecuteRequest request) {
        return new Exchange(request);
    }

    @Override
    public void close() {
        // The JDK owns the idle connections.
    }

    private final class Exchange implements ExecutableHttpRequest {
        private final HttpExecuteRequest request;
        private volatile HttpURLConnection connection;
        private volatile boolean aborted;

        Exchange(HttpExecuteRequest request) {
            this.request = request;
        }

        @Override
        public HttpExecuteResponse call() throws IOException {
            URI target = request.httpRequest().getUri();
            connection = access.connect(target, target.getAuthority(), this::configure);
            try {
                if (request.contentStreamProvider().isPresent()) {
                    send(request.contentStreamProvider().get().newStream());
                }
                return receive(target);
            } catch (IOException e) {
                boolean stalled = aborted || e instanceof SocketTimeoutException;
                abort();
                if (stalled || request.contentStreamProvider().isEmpty()) {
                    throw e;
                }
                return HttpExecuteResponse.builder()
                        .response(SdkHttpResponse.builder()
                                .statusCode(askForRejection(target).orElseThrow(() -> e))
                                .build())
                        .responseBody(AbortableInputStream.createEmpty())
                        .build();
            }
        }

        /**
         * Returns the status with which the server rejects an upload, if it does. A server may respond and close the
         * connection without reading the body, and the JDK then loses that response. So this sends the headers again,
         * with "Expect: 100-continue", and never sends the body.
         */
        private OptionalInt askForRejection(URI target) {
            try {
                connection = access.connect(target, target.getAuthority(), http -> {
                    configure(http);
                    http.setReadTimeout(REJECTION_TIMEOUT_MS);
                    http.setRequestProperty("Expect", "100-continue");
                });
                try {
                    connection.getOutputStream();
                    return OptionalInt.empty();
                } catch (ProtocolException rejected) {
                    int status = connection.getResponseCode();
                    return status >= HttpURLConnection.HTTP_MULT_CHOICE && status != EXPECTATION_FAILED
                            ? OptionalInt.of(status)
                            : OptionalInt.empty();
                }
            } catch (IOException e) {
                return OptionalInt.empty();
            } finally {
                abort();
            }
        }

        private void configure(HttpURLConnection http) throws IOException {
            SdkHttpRequest head = request.httpRequest();
            http.setRequestMethod(head.method().name());
            http.setConnectTimeout(CONNECT_TIMEOUT_MS);
            http.setReadTimeout(STEP_TIMEOUT_MS);
            http.setRequestProperty("Accept", "*/*");
            head.forEachHeader((name, values) -> {
                // After "Expect: 100-continue", the JDK would discard an error response.
                if (!name.equalsIgnoreCase("Expect")) {
                    http.setRequestProperty(name, String.join(",", values));
                }
            });
            if (request.contentStreamProvider().isPresent()) {
                http.setDoOutput(true);
                http.setFixedLengthStreamingMode(Long.parseLong(
                        head.firstMatchingHeader("Content-Length").orElse("0")));
            }
        }

        private void send(InputStream body) throws IOException {
            byte[] buffer = new byte[STEP_BYTES];
            try (body;
                    OutputStream out = connection.getOutputStream()) {
                for (int count = body.read(buffer); count >= 0; count = body.read(buffer)) {
                    budget.await(count);
                    // Sockets have no write timeout.
                    CompletableFuture<Void> written = new CompletableFuture<>();
                    CompletableFuture<Void> unused = written.orTimeout(STEP_TIMEOUT_MS, TimeUnit.MILLISECONDS)
                            .exceptionally(timeout -> {
                                ForkJoinPool.commonPool().execute(this::abort);
                                return null;
                            });
                    try {
                        out.write(buffer, 0, count);
                    } finally {
                        written.complete(null);
                    }
                }
            }
        }

        private HttpExecuteResponse receive(URI target) throws IOException {
            int status = access.proxies().status(target, connection);
            if (status < HttpURLConnection.HTTP_OK) {
                throw new IOException("the response is not HTTP");
            }
            SdkHttpResponse.Builder head = SdkHttpResponse.builder().statusCode(status);
            connection.getHeaderFields().forEach((name, values) -> {
                if (name != null) {
                    head.putHeader(name, values);
                }
            });
            InputStream body = status < HttpURLConnection.HTTP_BAD_REQUEST
                    ? connection.getInputStream()
                    : connection.getErrorStream();
            boolean isObject = status < HttpURLConnection.HTTP_MULT_CHOICE
                    && target.getQuery() == null
                    && connection.getRequestMethod().equals("GET");
            return HttpExecuteResponse.builder()
                    .response(head.build())
                    .responseBody(AbortableInputStream.create(
                            body == null
                                    ? InputStream.nullInputStream()
                                    : new LimitedBody(body, isObject ? Long.MAX_VALUE : MAX_DOCUMENT_BYTES),
                            this))
                    .build();
        }

        @Override
        public void abort() {
            aborted = true;
            if (connection != null) {
                connection.disconnect();
            }
        }
    }

    /** Fails if a response is too long or too slow. */
    private static final class LimitedBody extends BulkInputStream {
        private final InputStream in;
        private final long maxBytes;
        private long position;
        private long stepStartNs = System.nanoTime();

        LimitedBody(InputStream in, long maxBytes) {
            this.in = in;
            this.maxBytes = maxBytes;
        }

        @Override
        public int read(byte[] into, int offset, int length) throws IOException {
            int count = in.read(into, offset, length);
            long step = position / STEP_BYTES;
            position += Math.max(0, count);
            if (position > maxBytes) {
                throw new IOException("the response is too large");
            }
            if (position / STEP_BYTES > step) {
                stepStartNs = System.nanoTime();
            } else if (System.nanoTime() - stepStartNs > TimeUnit.MILLISECONDS.toNanos(STEP_TIMEOUT_MS)) {
                throw new IOException("the response is too slow");
            }
            return count;
        }

        @Override
        public void close() throws IOException {
            in.close();
        }
    }
}
