package dev.stardust.chunk.s3;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.cluster.stream.BandwidthBudget;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The objects below one prefix of an S3-compatible bucket. Keys are relative to that prefix. All methods block, retry
 * transient failures a few times, and are thread safe. Returned bytes are not verified.
 */
public interface Bucket {
    /** An entry of a listing. */
    record Item(String key, long bytes) {}

    /**
     * Opens a bucket without sending a request.
     *
     * @param url see {@link BucketUrl}
     * @param data the node's data directory, for its {@code s3-credentials} and {@code certs.d}; null outside a node
     * @throws IllegalArgumentException if the URL is invalid
     */
    static Bucket open(String url, Map<String, String> environment, Path data) {
        return open(BucketUrl.parse(url, environment), environment, data);
    }

    /** Opens a bucket whose server is already chosen. */
    static Bucket open(BucketUrl parsed, Map<String, String> environment, Path data) {
        return open(parsed, environment, data, BandwidthBudget.unlimited());
    }

    /** Opens a bucket whose uploads stay within a budget. */
    static Bucket open(BucketUrl parsed, Map<String, String> environment, Path data, BandwidthBudget budget) {
        return new SdkBucket(
                parsed,
                new S3Credentials(parsed.bucket(), environment, data),
                new SdkTransport(new HttpAccess(environment, data), budget));
    }

    /** Returns the location, which contains no credentials. */
    BucketUrl url();

    /** Returns an object, or empty if it does not exist. Fails if it is larger than {@code maxBytes}. */
    Optional<byte[]> get(String key, int maxBytes) throws IOException;

    /** Returns a range of an object, or empty if the object does not exist. It is shorter if the object ends early. */
    Optional<byte[]> get(String key, long offset, int length) throws IOException;

    /** Creates or replaces an object, atomically, from the first {@code length} bytes. The server checks a digest. */
    void put(String key, byte[] content, int length) throws IOException;

    default void put(String key, byte[] content) throws IOException {
        put(key, content, content.length);
    }

    /** Like {@link #put}, with the {@code Cache-Control} header for downloads. A bucket without HTTP ignores it. */
    default void publish(String key, byte[] content, String cacheControl) throws IOException {
        put(key, content);
    }

    /** Lists all objects whose keys start with the prefix. */
    List<Item> list(String prefix) throws IOException;

    /** Deletes an object if it exists. */
    void delete(String key) throws IOException;

    /** Returns whether the last {@link #delete} freed no space, because the bucket keeps old versions of objects. */
    default boolean keepsVersions() {
        return false;
    }
}
