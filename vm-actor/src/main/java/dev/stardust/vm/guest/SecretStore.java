package dev.stardust.vm.guest;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.SecretVersion;
import dev.stardust.vm.state.StateCache;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * Encrypts and decrypts the values of the cluster's secrets. A small value is part of the cluster state, and a large one is
 * stored as chunks. Methods block.
 */
public record SecretStore(StateCache stateCache, KeyWrapper keys, ChunkTier chunks) {
    public static final int MAX_BYTES = 32 << 20;

    /** Encrypted and encoded, a part fits in a chunk and in a value of the cluster state. */
    private static final int PART_BYTES = 40 << 10;

    /** Returns the entry of a new version. Its chunks are durable, but nothing refers to them yet. */
    public SecretVersion encrypt(String key, byte[] value, boolean directory) throws IOException {
        boolean small = value.length <= PART_BYTES;
        List<String> ids = new ArrayList<>();
        for (int at = 0; !small && at < value.length; at += PART_BYTES) {
            byte[] part = keys.wrap(
                            Arrays.copyOfRange(value, at, Math.min(value.length, at + PART_BYTES)),
                            context(key, ids.size()))
                    .getBytes(StandardCharsets.US_ASCII);
            ChunkId id = Blake3.hash(part);
            chunks.put(id, ByteBuffer.wrap(part));
            ids.add(id.hex());
        }
        if (!small) {
            chunks.sync();
        }
        Instant now = Instant.now();
        return new SecretVersion(
                now.truncatedTo(ChronoUnit.SECONDS).toString(),
                now.toEpochMilli(),
                null,
                value.length,
                directory,
                keys.wrap(digest(value), context(key, "digest")),
                small ? keys.wrap(value, context(key, 0)) : null,
                ids);
    }

    /** Whether a stored version has that value. One that needs another cluster key has not. */
    public boolean holds(String key, SecretVersion stored, byte[] value, boolean directory) throws IOException {
        try {
            return stored.sizeBytes() == value.length
                    && stored.directory() == directory
                    && MessageDigest.isEqual(keys.unwrap(stored.digest(), context(key, "digest")), digest(value));
        } catch (KeyWrapper.UnavailableException e) {
            throw e;
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns a version that {@link #holds} this value, with new chunks if its own cannot be read. */
    public SecretVersion repaired(String key, SecretVersion stored, byte[] value) throws IOException {
        try (InputStream in = open(key, stored)) {
            in.transferTo(OutputStream.nullOutputStream());
            return stored;
        } catch (IOException e) {
            return encrypt(key, value, stored.directory());
        }
    }

    private static byte[] digest(byte[] value) {
        return Blake3.hash(value).hex().getBytes(StandardCharsets.US_ASCII);
    }

    private static String context(String key, Object part) {
        return "secret " + key + "/" + part;
    }

    /** The local view of the cluster state may lag behind the request that starts a VM. */
    SecretVersion find(String key) throws IOException {
        return stateCache
                .now()
                .find(Kind.SECRET_VERSIONS, key)
                .or(() -> stateCache.current().toCompletableFuture().join().find(Kind.SECRET_VERSIONS, key))
                .orElseThrow(() ->
                        new IOException("this cluster does not have its value: set the secret, and deploy again"));
    }

    /** Like {@link #find}, but with the version's latest times, unless the cluster does not respond. */
    SecretVersion findLatest(String key) throws IOException {
        stateCache.confirmed().toCompletableFuture().join();
        return find(key);
    }

    /** Returns the value, of which only one part is in memory at a time. */
    InputStream open(String key, SecretVersion stored) throws IOException {
        if (stored.data() != null) {
            return new ByteArrayInputStream(keys.unwrap(stored.data(), context(key, 0)));
        }
        List<ChunkId> ids = stored.chunks().stream().map(ChunkId::ofHex).toList();
        chunks.await(ids);
        return new InputStream() {
            private InputStream part = nullInputStream();
            private int next;

            @Override
            public int read() throws IOException {
                return current().read();
            }

            @Override
            public int read(byte[] into, int offset, int length) throws IOException {
                return current().read(into, offset, length);
            }

            @Override
            public int available() throws IOException {
                return current().available();
            }

            private InputStream current() throws IOException {
                if (part.available() == 0 && next < ids.size()) {
                    part = new ByteArrayInputStream(keys.unwrap(
                            new String(chunks.fetch(ids.get(next)), StandardCharsets.US_ASCII), context(key, next)));
                    next++;
                }
                return part;
            }
        };
    }
}
