package dev.stardust.chunk.manifest;

import dev.stardust.cluster.security.cipher.NativeSha256;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/** Computes SHA-256 digests, by which other tools identify images and layers. Stardust's own chunks use BLAKE3. */
public final class Sha256 {
    private static final int READ_BYTES = 1 << 20;

    /** Shorter input is not worth a native context. */
    private static final int NATIVE_FROM_BYTES = 4 << 10;

    private Sha256() {}

    /** Returns a new digest. */
    public static MessageDigest begin() {
        return NativeSha256.ifLoaded().orElseGet(Sha256::ofJdk);
    }

    private static MessageDigest ofJdk() {
        try {
            return MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("this Java runtime does not provide SHA-256", e);
        }
    }

    /** Returns the digest's value in hex, and resets the digest. */
    public static String end(MessageDigest digest) {
        return HexFormat.of().formatHex(digest.digest());
    }

    /** Returns the SHA-256 of the bytes, in hex. */
    public static String of(byte[] bytes) {
        MessageDigest digest = bytes.length < NATIVE_FROM_BYTES ? ofJdk() : begin();
        digest.update(bytes);
        return end(digest);
    }

    /** Returns the SHA-256 of the text as UTF-8, in hex. */
    public static String of(String text) {
        return of(text.getBytes(StandardCharsets.UTF_8));
    }

    /** Returns the SHA-256 of the file, in hex. */
    public static String of(Path file) throws IOException {
        MessageDigest digest = begin();
        byte[] part = new byte[READ_BYTES];
        try (InputStream in = Files.newInputStream(file)) {
            for (int n = in.read(part); n >= 0; n = in.read(part)) {
                digest.update(part, 0, n);
            }
        }
        return end(digest);
    }
}
