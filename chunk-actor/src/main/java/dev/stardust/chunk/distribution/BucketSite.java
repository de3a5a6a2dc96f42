package dev.stardust.chunk.distribution;

import dev.stardust.chunk.s3.Bucket;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;

/** A site below a prefix of an S3-compatible bucket. */
record BucketSite(Bucket bucket) implements Site {
    @Override
    public Optional<byte[]> read(String path, int maxBytes) throws IOException {
        return bucket.get(path, maxBytes);
    }

    @Override
    public Optional<Part> read(String path, int offset, int length) throws IOException {
        return bucket.get(path, offset, length).map(bytes -> new Part(offset, ByteBuffer.wrap(bytes)));
    }

    @Override
    public boolean has(String path, int sizeBytes) throws IOException {
        return bucket.list(path).contains(new Bucket.Item(path, sizeBytes));
    }

    @Override
    public void write(String path, byte[] bytes) throws IOException {
        bucket.put(path, bytes);
    }

    @Override
    public String toString() {
        return bucket.url().name();
    }
}
