package dev.stardust.chunk.registry.published;

import dev.stardust.chunk.s3.Bucket;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** A site below a prefix of an S3-compatible bucket. */
final class BucketSite implements Site {
    private final Bucket bucket;
    /** A push asks for every blob, so each directory is listed only once. Guarded by this. */
    private final Set<String> listed = new HashSet<>();

    private final Map<String, Long> sizes = new ConcurrentHashMap<>();

    BucketSite(Bucket bucket) {
        this.bucket = bucket;
    }

    @Override
    public Optional<byte[]> read(String path, int maxBytes) throws IOException {
        return bucket.get(path, maxBytes);
    }

    @Override
    public Optional<Part> read(String path, int offset, int length) throws IOException {
        return bucket.get(path, offset, length).map(bytes -> new Part(offset, ByteBuffer.wrap(bytes)));
    }

    @Override
    public synchronized boolean has(String path, int sizeBytes) throws IOException {
        String directory = path.substring(0, path.lastIndexOf('/') + 1);
        if (!listed.contains(directory)) {
            bucket.list(directory).forEach(item -> sizes.putIfAbsent(item.key(), item.bytes()));
            listed.add(directory);
        }
        return sizes.getOrDefault(path, -1L) == sizeBytes;
    }

    @Override
    public void write(String path, byte[] bytes) throws IOException {
        bucket.publish(path, bytes, Repository.cacheControl(path));
        sizes.put(path, (long) bytes.length);
    }

    @Override
    public String toString() {
        return bucket.url().name();
    }
}
