package dev.stardust.chunk.registry.published;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.s3.Bucket;
import dev.stardust.chunk.s3.BucketUrl;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;

/**
 * The storage of a {@link Repository}: files by relative path. Implementations are thread safe, and {@code toString}
 * returns the location.
 */
public interface Site extends Closeable {
    /** Bytes of a file, starting at {@code offset}. */
    record Part(int offset, ByteBuffer bytes) {}

    /**
     * Opens a URL or a directory without accessing it.
     *
     * @param data the data directory, for its certificate authorities and S3 credentials; may be null
     */
    static Site open(String location, Map<String, String> environment, Path data) throws DistributionException {
        if (ImageAddress.isWeb(location)) {
            return new WebSite(location, new HttpAccess(environment, data), null);
        }
        try {
            return BucketUrl.isBucket(location)
                    ? new BucketSite(Bucket.open(location, environment, data))
                    : new DirectorySite(Path.of(location));
        } catch (IllegalArgumentException e) {
            throw new DistributionException(e.getMessage(), e);
        }
    }

    /** Returns a file, or empty if it does not exist. Reads no more than {@code maxBytes}. */
    Optional<byte[]> read(String path, int maxBytes) throws IOException;

    /** Returns a range of a pack, or the whole pack if the site cannot read ranges. */
    default Optional<Part> read(String path, int offset, int length) throws IOException {
        return read(path, Repository.MAX_PACK_BYTES).map(bytes -> new Part(0, ByteBuffer.wrap(bytes)));
    }

    /** Returns whether a file of this size exists. */
    boolean has(String path, int sizeBytes) throws IOException;

    /** Creates or replaces a file. */
    void write(String path, byte[] bytes) throws IOException;

    @Override
    default void close() throws IOException {}
}
