package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.UnsupportedVersionException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.zip.CRC32C;

/**
 * Encodes and decodes the little-endian header and footer of a bundle; see {@code docs/internals/formats-bundle.md}.
 */
final class BundleFormat {
    static final int HEADER_BYTES = 64;
    static final int FOOTER_BYTES = 160;

    /** An index entry holds the chunk id, the hash of the stored bytes, and the raw and stored lengths minus one. */
    static final int ENTRY_BYTES = 2 * ChunkId.BYTES + 4;

    private static final int VERSION = 1;
    private static final byte[] BEGIN = "SDBUNDLE".getBytes(StandardCharsets.US_ASCII);
    private static final byte[] END = "SDBUNEND".getBytes(StandardCharsets.US_ASCII);
    private static final int VERSION_AT = 8;
    private static final int ROUNDS_AT = 12;
    private static final int SALT_AT = 16;
    private static final int HEADER_CRC_AT = 60;
    private static final int ROOT_AT = 8;
    private static final int SIGNER_AT = 40;
    private static final int SIGNATURE_AT = 72;
    private static final int FOOTER_CRC_AT = 148;
    private static final int END_AT = 152;

    private BundleFormat() {}

    /**
     * The header of a bundle.
     *
     * @param rounds the PBKDF2 iteration count, 0 if the bundle is not encrypted
     * @param salt the PBKDF2 salt
     */
    record Header(int rounds, byte[] salt) {
        static final int SALT_BYTES = 32;
        static final Header PLAIN = new Header(0, new byte[SALT_BYTES]);

        byte[] bytes() {
            byte[] bytes = new byte[HEADER_BYTES];
            ByteBuffer out = little(bytes);
            out.put(BEGIN).putInt(VERSION).putInt(rounds).put(salt);
            out.putInt(HEADER_CRC_AT, crc(bytes, HEADER_CRC_AT));
            return bytes;
        }

        static Header read(byte[] bytes, Object file) throws IOException {
            if (!Arrays.equals(bytes, 0, BEGIN.length, BEGIN, 0, BEGIN.length)) {
                throw new BundleException(
                        file
                                + " is not a bundle created by 'stardust pack'. Files from smolvm have the same suffix, but another format: run their container image instead");
            }
            ByteBuffer in = little(bytes);
            if (in.getInt(HEADER_CRC_AT) != crc(bytes, HEADER_CRC_AT)) {
                throw damaged(file, "the header");
            }
            UnsupportedVersionException.check(file, in.getInt(VERSION_AT), VERSION);
            return new Header(in.getInt(ROUNDS_AT), Arrays.copyOfRange(bytes, SALT_AT, SALT_AT + SALT_BYTES));
        }
    }

    /**
     * The footer of a bundle.
     *
     * @param contentsBytes length of the contents section, which precedes the footer
     * @param signer the signer's public key, zeros if unsigned
     */
    record Footer(long contentsBytes, ChunkId root, byte[] signer, byte[] signature) {
        static final int SIGNER_BYTES = 32;
        static final int SIGNATURE_BYTES = 64;

        byte[] bytes() {
            byte[] bytes = new byte[FOOTER_BYTES];
            ByteBuffer out = little(bytes);
            out.putLong(contentsBytes).put(root.toBytes()).put(signer).put(signature);
            out.putInt(FOOTER_CRC_AT, crc(bytes, FOOTER_CRC_AT)).put(END_AT, END);
            return bytes;
        }

        static Footer read(byte[] bytes, Object file) throws BundleException {
            if (!Arrays.equals(bytes, END_AT, FOOTER_BYTES, END, 0, END.length)) {
                throw new BundleException(file + " is truncated or has extra bytes at its end: copy the file again");
            }
            ByteBuffer in = little(bytes);
            if (in.getInt(FOOTER_CRC_AT) != crc(bytes, FOOTER_CRC_AT)) {
                throw damaged(file, "the footer");
            }
            return new Footer(
                    in.getLong(0),
                    ChunkId.get(in, ROOT_AT),
                    Arrays.copyOfRange(bytes, SIGNER_AT, SIGNER_AT + SIGNER_BYTES),
                    Arrays.copyOfRange(bytes, SIGNATURE_AT, SIGNATURE_AT + SIGNATURE_BYTES));
        }
    }

    /** Returns the root hash. It covers the stored chunks too, because the contents section holds their hashes. */
    static ChunkId root(byte[] header, byte[] contents) {
        return Blake3.hash(ByteBuffer.allocate(HEADER_BYTES + ChunkId.BYTES)
                .put(header)
                .put(Blake3.hash(contents).toBytes())
                .array());
    }

    static BundleException damaged(Object file, String what) {
        return new BundleException(
                what + " in " + file + " is damaged: copy the file again, or create it again with 'stardust pack'");
    }

    private static ByteBuffer little(byte[] bytes) {
        return ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
    }

    private static int crc(byte[] bytes, int length) {
        CRC32C crc = new CRC32C();
        crc.update(bytes, 0, length);
        return (int) crc.getValue();
    }
}
