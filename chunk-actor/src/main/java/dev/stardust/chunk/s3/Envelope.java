package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.crypto.DataKey;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.Optional;

/**
 * Protects a pack's index or a backup, with a checksum or with encryption. The object's name ends in {@code .plain} or
 * {@code .enc}, so that a listing shows which objects are left to encrypt.
 *
 * <pre>
 * 0 magic (8)   8 version u32   12 key id u64, 0 if plain   20 body and its BLAKE3, or the encrypted body
 * </pre>
 */
enum Envelope {
    PACK("SDS3PACK"),
    BACKUP("SDS3BKUP");

    static final String PLAIN = ".plain";
    static final String ENCRYPTED = ".enc";

    private static final int VERSION = 1;
    private static final int HEADER_BYTES = 20;

    private final long magic;

    Envelope(String magic) {
        this.magic = ByteBuffer.wrap(magic.getBytes(StandardCharsets.US_ASCII)).getLong();
    }

    static String suffix(Optional<DataKey> key) {
        return key.isPresent() ? ENCRYPTED : PLAIN;
    }

    static int size(int bodyBytes, boolean encrypted) {
        return HEADER_BYTES + bodyBytes + (encrypted ? DataKey.OVERHEAD_BYTES : ChunkId.BYTES);
    }

    byte[] seal(String name, byte[] body, Optional<DataKey> key) {
        ByteBuffer out = ByteBuffer.allocate(size(body.length, key.isPresent()));
        out.putLong(magic).putInt(VERSION).putLong(key.map(DataKey::id).orElse(0L));
        if (key.isPresent()) {
            objectKey(key.get(), name).encrypt(ByteBuffer.wrap(body), out);
        } else {
            out.put(body).put(Blake3.hash(body).toBytes());
        }
        return out.array();
    }

    byte[] open(String name, byte[] sealed, Optional<DataKey> key) throws IOException {
        boolean encrypted = name.endsWith(ENCRYPTED);
        String object = name().toLowerCase(Locale.ROOT) + " " + name;
        String damaged = object + " is damaged, or the server returned wrong bytes";
        ByteBuffer in = ByteBuffer.wrap(sealed);
        if (sealed.length < size(0, encrypted) || in.getLong() != magic) {
            throw new IOException(damaged);
        }
        if (in.getInt() != VERSION) {
            throw new IOException(object + " has an unknown format version: upgrade Stardust");
        }
        long keyId = in.getLong();
        if (encrypted && key.filter(own -> own.id() == keyId).isEmpty()) {
            throw new IOException(object + " is encrypted with a key that this node does not have"
                    + (this == BACKUP
                            ? ": run 'stardust cluster encrypt --recovery-key FILE' on a new cluster, then restore again"
                            : ""));
        }
        byte[] body = new byte[sealed.length - size(0, encrypted)];
        boolean intact = encrypted
                ? objectKey(key.get(), name).decrypt(in, ByteBuffer.wrap(body))
                : keyId == 0 && ChunkId.get(in.get(body), in.position()).equals(Blake3.hash(body));
        if (!intact) {
            throw new IOException(damaged);
        }
        return body;
    }

    private static DataKey objectKey(DataKey key, String name) {
        return key.derive("bucket object " + name);
    }
}
