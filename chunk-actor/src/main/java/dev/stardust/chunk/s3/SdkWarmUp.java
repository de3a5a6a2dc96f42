package dev.stardust.chunk.s3;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.HttpURLConnection;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import software.amazon.awssdk.http.AbortableInputStream;
import software.amazon.awssdk.http.ExecutableHttpRequest;
import software.amazon.awssdk.http.HttpExecuteRequest;
import software.amazon.awssdk.http.HttpExecuteResponse;
import software.amazon.awssdk.http.SdkHttpClient;
import software.amazon.awssdk.http.SdkHttpResponse;

/**
 * Loads the SDK's classes, so that a restore or a guest's first read does not wait for them. Its requests get a response
 * from memory, and never reach the network.
 */
final class SdkWarmUp implements SdkHttpClient, ExecutableHttpRequest {
    private static final String LISTING = "<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>k</Key>"
            + "<LastModified>2000-01-01T00:00:00Z</LastModified><Size>1</Size></Contents></ListBucketResult>";

    private SdkWarmUp() {}

    static void run() {
        Bucket bucket = new SdkBucket(
                new BucketUrl("none", "", "http://127.0.0.1", "us-east-1"),
                new S3Credentials("none", Map.of(S3Credentials.ID, "none", S3Credentials.SECRET, "none"), null),
                new SdkWarmUp());
        try {
            bucket.get(bucket.list("").get(0).key(), 0, LISTING.length());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public ExecutableHttpRequest prepareRequest(HttpExecuteRequest request) {
        return this;
    }

    @Override
    public HttpExecuteResponse call() {
        return HttpExecuteResponse.builder()
                .response(SdkHttpResponse.builder()
                        .statusCode(HttpURLConnection.HTTP_OK)
                        .build())
                .responseBody(
                        AbortableInputStream.create(new ByteArrayInputStream(LISTING.getBytes(StandardCharsets.UTF_8))))
                .build();
    }

    @Override
    public void abort() {}

    @Override
    public void close() {}
}
