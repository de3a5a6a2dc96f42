package dev.stardust.chunk.crypto;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Optional;
import java.util.UUID;

/**
 * Identifies the key of one file in that file's header. It is not secret.
 *
 * @param id the {@link DataKey#id} of the cluster's key
 */
public record FileKey(long id, UUID salt) {
    public static final int BYTES = 24;

    /** Chooses the key of a new file; empty if its directory is not encrypted. */
    public static Optional<FileKey> forNew(Path file) {
        return Keyring.of(file).map(key -> new FileKey(key.id(), UUID.randomUUID()));
    }

    public static FileKey get(ByteBuffer header, int at) {
        return new FileKey(header.getLong(at), new UUID(header.getLong(at + 8), header.getLong(at + 16)));
    }

    public void put(ByteBuffer header, int at) {
        header.putLong(at, id)
                .putLong(at + 8, salt.getMostSignificantBits())
                .putLong(at + 16, salt.getLeastSignificantBits());
    }

    /** Derives the secret from the {@link Keyring}. */
    public DataKey resolve(Path file) throws IOException {
        return Keyring.require(file, id).derive("file " + salt);
    }
}
