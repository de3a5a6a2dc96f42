package dev.stardust.vm.bundle;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PublicKey;
import java.security.Signature;
import java.security.spec.X509EncodedKeySpec;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Somebody who signs bundles, as others know them: a line {@code stardust-public-key KEY NAME}.
 *
 * @param key the 32 bytes of an Ed25519 public key, base64
 * @param name what people call them
 */
public record Signer(String key, String name) {
    /** The file in a node's data folder with those whom it trusts. */
    public static final String TRUSTED = "trusted-signers";

    static final String ALGORITHM = "Ed25519";
    private static final Pattern LINE =
            Pattern.compile("stardust-public-key ([A-Za-z0-9+/]{43}=) ([A-Za-z0-9._@+-]{1,64})");

    /** What X.509 has before the key (RFC 8410). */
    private static final byte[] X509 = HexFormat.of().parseHex("302a300506032b6570032100");

    /** So that no signature of anything else fits. */
    private static final byte[] SUBJECT = "stardust bundle 1\n".getBytes(StandardCharsets.US_ASCII);

    /** The signers of a file, a line each; empty lines and those that begin with # count for nothing. None if it is not there. */
    public static List<Signer> read(Path file) throws IOException {
        List<Signer> all = new ArrayList<>();
        for (String line : Files.exists(file) ? Files.readAllLines(file) : List.<String>of()) {
            if (!line.isBlank() && !line.startsWith("#")) {
                all.add(of(line, file));
            }
        }
        return all;
    }

    static Signer of(String line, Path file) throws BundleException {
        Matcher parts = LINE.matcher(line.strip());
        if (!parts.matches()) {
            throw new BundleException(
                    file + " has a line that is no signer: each is 'stardust-public-key KEY NAME', as in the"
                            + " .pub file that 'stardust bundle keygen' writes");
        }
        return new Signer(parts.group(1), parts.group(2));
    }

    /** The line that others know them by. */
    public String line() {
        return "stardust-public-key " + key + " " + name;
    }

    /** What is signed of a bundle. */
    static byte[] message(ChunkId root) {
        return ByteBuffer.allocate(SUBJECT.length + ChunkId.BYTES)
                .put(SUBJECT)
                .put(root.toBytes())
                .array();
    }

    /** Whether who has that key signed the bundle. */
    static boolean signed(byte[] key, ChunkId root, byte[] signature) {
        try {
            Signature check = Signature.getInstance(ALGORITHM);
            check.initVerify(publicKey(key));
            check.update(message(root));
            return check.verify(signature);
        } catch (GeneralSecurityException e) {
            return false; // No such key, or no such signature.
        }
    }

    private static PublicKey publicKey(byte[] key) throws GeneralSecurityException {
        byte[] encoded =
                ByteBuffer.allocate(X509.length + key.length).put(X509).put(key).array();
        return KeyFactory.getInstance(ALGORITHM).generatePublic(new X509EncodedKeySpec(encoded));
    }

    byte[] keyBytes() {
        return Base64.getDecoder().decode(key);
    }
}
