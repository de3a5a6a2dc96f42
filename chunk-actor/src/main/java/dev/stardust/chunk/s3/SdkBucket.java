package dev.stardust.chunk.s3;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.http.Proxies;
import dev.stardust.cluster.protocol.Causes;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import software.amazon.awssdk.awscore.defaultsmode.DefaultsMode;
import software.amazon.awssdk.awscore.retry.AwsRetryStrategy;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.client.config.SdkAdvancedClientOption;
import software.amazon.awssdk.core.exception.NonRetryableException;
import software.amazon.awssdk.core.exception.RetryableException;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.http.SdkHttpClient;
import software.amazon.awssdk.profiles.ProfileFile;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.retries.api.BackoffStrategy;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.S3ClientBuilder;
import software.amazon.awssdk.services.s3.model.DeleteObjectResponse;
import software.amazon.awssdk.services.s3.model.GetObjectRequest;
import software.amazon.awssdk.services.s3.model.GetObjectResponse;
import software.amazon.awssdk.services.s3.model.ListObjectsV2Request;
import software.amazon.awssdk.services.s3.model.ListObjectsV2Response;
import software.amazon.awssdk.services.s3.model.S3Exception;
import software.amazon.awssdk.services.s3.model.S3Object;
import software.amazon.awssdk.utils.Md5Utils;

/** A {@link Bucket} on the AWS SDK, configured to read no profile and to contact no server but the bucket's. */
final class SdkBucket implements Bucket {
    private static final int ATTEMPTS = 4;
    private static final int MAX_PAGES = 100_000;
    private static final int MAX_REASON_CHARS = 300;
    private static final int RANGE_NOT_SATISFIABLE = 416;
    private static final int TOO_MANY_REQUESTS = 429;

    private final BucketUrl url;
    private final String root;
    private final S3Credentials credentials;
    private final SdkHttpClient transport;
    private S3Client client;
    private volatile boolean keepsVersions;

    SdkBucket(BucketUrl url, S3Credentials credentials, SdkHttpClient transport) {
        this.url = url;
        this.root = url.prefix().isEmpty() ? "" : url.prefix() + "/";
        this.credentials = credentials;
        this.transport = transport;
    }

    /** Creating the client loads a thousand classes, so it waits for the first request. */
    private synchronized S3Client client() {
        if (client != null) {
            return client;
        }
        ProfileFile noProfiles = ProfileFile.aggregator().build();
        S3ClientBuilder builder = S3Client.builder()
                .httpClient(transport)
                .region(Region.of(url.region()))
                // The mode "auto", which a variable could select, queries instance metadata.
                .defaultsMode(DefaultsMode.STANDARD)
                .credentialsProvider(() -> {
                    try {
                        return credentials.resolve();
                    } catch (IOException e) {
                        throw NonRetryableException.create(e.getMessage(), e);
                    }
                })
                // Many compatible servers reject trailing checksums and chunked signatures.
                .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
                .responseChecksumValidation(ResponseChecksumValidation.WHEN_REQUIRED)
                .serviceConfiguration(s3 -> s3.chunkedEncodingEnabled(false).profileFile(noProfiles))
                .overrideConfiguration(options -> options.defaultProfileFile(noProfiles)
                        .putAdvancedOption(SdkAdvancedClientOption.USER_AGENT_PREFIX, Proxies.USER_AGENT)
                        .retryStrategy(AwsRetryStrategy.standardRetryStrategy().toBuilder()
                                .maxAttempts(ATTEMPTS)
                                .retryOnException(failure -> failure instanceof S3Exception response
                                        && HttpAccess.isOriginFailure(response.statusCode()))
                                .circuitBreakerEnabled(false)
                                .throttlingBackoffStrategy(BackoffStrategy.exponentialDelayHalfJitter(
                                        Duration.ofMillis(250), Duration.ofSeconds(2)))
                                .build()));
        if (!url.endpoint().isEmpty()) {
            builder.endpointOverride(URI.create(url.endpoint())).forcePathStyle(true);
        }
        client = builder.build();
        return client;
    }

    @Override
    public BucketUrl url() {
        return url;
    }

    @Override
    public Optional<byte[]> get(String key, int maxBytes) throws IOException {
        return download(key, null, maxBytes);
    }

    @Override
    public Optional<byte[]> get(String key, long offset, int length) throws IOException {
        return download(key, "bytes=" + offset + "-" + (offset + length - 1), length);
    }

    private Optional<byte[]> download(String key, String range, int maxBytes) throws IOException {
        GetObjectRequest request = GetObjectRequest.builder()
                .bucket(url.bucket())
                .key(root + key)
                .range(range)
                .build();
        try {
            return Optional.of(client().getObject(request, (head, body) -> read(head, body, maxBytes)));
        } catch (S3Exception e) {
            if (code(e).equals("NoSuchKey")) {
                return Optional.empty();
            }
            if (e.statusCode() == RANGE_NOT_SATISFIABLE) {
                return Optional.of(new byte[0]);
            }
            if (e.statusCode() == HttpURLConnection.HTTP_FORBIDDEN
                    || e.statusCode() == HttpURLConnection.HTTP_INTERNAL_ERROR) {
                throw new UnreadableObjectException(
                        failure("read " + key + " from", e).getMessage());
            }
            throw failure("read from", e);
        } catch (SdkException | UncheckedIOException e) {
            throw failure("read from", e);
        }
    }

    private static byte[] read(GetObjectResponse head, InputStream body, int maxBytes) {
        Long length = head.contentLength();
        try {
            byte[] bytes;
            if (length == null || length < 0 || length > maxBytes) {
                bytes = body.readNBytes(maxBytes);
            } else {
                bytes = new byte[length.intValue()];
                if (body.readNBytes(bytes, 0, bytes.length) < length) {
                    throw new IOException("the response is truncated");
                }
            }
            if (body.read() >= 0) {
                throw NonRetryableException.create("the response has more than the expected " + maxBytes + " bytes");
            }
            return bytes;
        } catch (IOException e) {
            throw RetryableException.create(e.getMessage(), e);
        }
    }

    @Override
    public void put(String key, byte[] content, int length) throws IOException {
        put(key, content, length, null);
    }

    @Override
    public void publish(String key, byte[] content, String cacheControl) throws IOException {
        put(key, content, content.length, cacheControl);
    }

    private void put(String key, byte[] content, int length, String cacheControl) throws IOException {
        String md5 = Md5Utils.md5AsBase64(new ByteArrayInputStream(content, 0, length));
        try {
            client().putObject(
                            request -> request.bucket(url.bucket())
                                    .key(root + key)
                                    .contentMD5(md5)
                                    .cacheControl(cacheControl),
                            RequestBody.fromContentProvider(
                                    () -> new ByteArrayInputStream(content, 0, length),
                                    length,
                                    key.endsWith(".json") ? "application/json" : "application/octet-stream"));
        } catch (SdkException | UncheckedIOException e) {
            throw failure("write to", e);
        }
    }

    @Override
    public List<Item> list(String prefix) throws IOException {
        List<Item> items = new ArrayList<>();
        Set<String> tokens = new HashSet<>();
        ListObjectsV2Request.Builder request =
                ListObjectsV2Request.builder().bucket(url.bucket()).prefix(root + prefix);
        try {
            while (true) {
                ListObjectsV2Response page = client().listObjectsV2(request.build());
                // An incomplete listing must never pass for a complete one: garbage collection relies on it.
                requireValidListing(page.isTruncated() != null);
                for (S3Object object : page.contents()) {
                    requireValidListing(
                            object.key() != null && object.key().startsWith(root + prefix) && object.size() != null);
                    if (!object.key().endsWith("/")) {
                        items.add(new Item(object.key().substring(root.length()), object.size()));
                    }
                }
                if (!page.isTruncated()) {
                    return items;
                }
                String token = page.nextContinuationToken();
                requireValidListing(token != null && tokens.add(token) && tokens.size() < MAX_PAGES);
                request.continuationToken(token);
            }
        } catch (SdkException | UncheckedIOException e) {
            throw failure("list", e);
        }
    }

    private void requireValidListing(boolean valid) throws IOException {
        if (!valid) {
            throw new IOException("cannot list " + url + ": the response is not a valid listing. Check the endpoint");
        }
    }

    @Override
    public void delete(String key) throws IOException {
        try {
            DeleteObjectResponse response = client().deleteObject(
                            request -> request.bucket(url.bucket()).key(root + key));
            // While versioning is suspended, a marker with the version "null" replaces the object.
            keepsVersions = Boolean.TRUE.equals(response.deleteMarker()) && !"null".equals(response.versionId());
        } catch (SdkException | UncheckedIOException e) {
            if (!(e instanceof S3Exception response && code(response).equals("NoSuchKey"))) {
                throw failure("delete from", e);
            }
        }
    }

    @Override
    public boolean keepsVersions() {
        return keepsVersions;
    }

    private static String code(S3Exception e) {
        return e.awsErrorDetails() == null
                ? ""
                : Objects.requireNonNullElse(e.awsErrorDetails().errorCode(), "");
    }

    /** The cause is left out, because a server's error text can repeat the request's credentials. */
    private IOException failure(String action, RuntimeException e) {
        String reason = (e instanceof S3Exception response ? describe(response) : describeTransport(e))
                .replaceAll("\\p{Cntrl}", "?");
        return new IOException("cannot " + action + " " + url + ": "
                + reason.substring(0, Math.min(reason.length(), MAX_REASON_CHARS)));
    }

    private static String describe(S3Exception e) {
        String status = (e.statusCode() + " " + code(e)).strip();
        return switch (code(e)) {
            case "NoSuchBucket" -> "the bucket does not exist. Create it, or check its name";
            case "RequestTimeTooSkewed" -> "the server's clock differs from this host's. Synchronize the clocks";
            case "PermanentRedirect", "AuthorizationHeaderMalformed" ->
                "the server responded " + status + ". Check the bucket's region";
            default ->
                switch (e.statusCode()) {
                    case HttpURLConnection.HTTP_UNAUTHORIZED, HttpURLConnection.HTTP_FORBIDDEN ->
                        "access was denied (" + status + "). Check the credentials and the bucket's policy";
                    case TOO_MANY_REQUESTS, HttpURLConnection.HTTP_UNAVAILABLE ->
                        "the server is throttling requests or is unavailable (" + status + ")";
                    default -> "the server responded " + status;
                };
        };
    }

    private static String describeTransport(Throwable e) {
        if (e instanceof UnknownHostException) {
            return "the server's name is unknown. Check the endpoint";
        }
        return e instanceof IOException || e.getCause() == null ? Causes.text(e) : describeTransport(e.getCause());
    }
}
