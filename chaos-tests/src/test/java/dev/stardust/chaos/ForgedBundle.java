package dev.stardust.chaos;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.Signature;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Arrays;
import java.util.Base64;
import java.util.zip.CRC32C;

/**
 * An unencrypted bundle with valid checksums that names a chunk, but has other bytes in its place. See {@code
 * docs/internals/formats-bundle.md}.
 */
public final class ForgedBundle {
    private static final int HEADER_BYTES = 64;
    private static final int FOOTER_BYTES = 160;
    private static final int SIGNATURE_AT = 72;
    private static final int FOOTER_CRC_AT = 148;
    private static final int ENTRY_BYTES = 68;

    private final ByteBuffer bytes;
    private final int footer;
    private final byte[] root;

    /** Replaces the chunk that contains this offset, or the last chunk if the offset is behind it. */
    public ForgedBundle(byte[] bundle, int offset) {
        bytes = ByteBuffer.wrap(bundle.clone()).order(ByteOrder.LITTLE_ENDIAN);
        footer = bundle.length - FOOTER_BYTES;
        int contents = footer - (int) bytes.getLong(footer);
        int entry = contents + Integer.BYTES + bytes.getInt(contents);
        int chunk = HEADER_BYTES;
        for (; chunk + storedLength(entry) <= Math.min(offset, contents - 1); entry += ENTRY_BYTES) {
            chunk += storedLength(entry);
        }
        byte[] other = new byte[storedLength(entry)];
        Arrays.fill(other, (byte) 7);
        bytes.put(chunk, other).put(entry + ChunkId.BYTES, Blake3.hash(other).toBytes());
        ByteBuffer rooted = ByteBuffer.allocate(HEADER_BYTES + ChunkId.BYTES)
                .put(bundle, 0, HEADER_BYTES)
                .put(Blake3.hash(Arrays.copyOfRange(bytes.array(), contents, footer))
                        .toBytes());
        root = Blake3.hash(rooted.array()).toBytes();
        bytes.put(footer + Long.BYTES, root);
    }

    private int storedLength(int entry) {
        return 1 + Short.toUnsignedInt(bytes.getShort(entry + ENTRY_BYTES - Short.BYTES));
    }

    /** Signs the forgery with the key file that has signed the original. */
    public ForgedBundle signedWith(Path keyFile) throws IOException, GeneralSecurityException {
        byte[] key =
                Base64.getDecoder().decode(Files.readAllLines(keyFile).get(1).split(" ", 2)[1]);
        Signature signature = Signature.getInstance("Ed25519");
        signature.initSign(KeyFactory.getInstance("Ed25519").generatePrivate(new PKCS8EncodedKeySpec(key)));
        signature.update("stardust bundle 1\n".getBytes(StandardCharsets.US_ASCII));
        signature.update(root);
        bytes.put(footer + SIGNATURE_AT, signature.sign());
        return this;
    }

    public byte[] bytes() {
        CRC32C crc = new CRC32C();
        crc.update(bytes.array(), footer, FOOTER_CRC_AT);
        return bytes.putInt(footer + FOOTER_CRC_AT, (int) crc.getValue()).array();
    }
}
