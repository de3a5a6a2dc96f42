package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.registry.published.DistributionException;
import dev.stardust.chunk.registry.published.NameFile;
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
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The public key and name of a bundle signer, written as a line {@code stardust-public-key KEY NAME}.
 *
 * @param key the 32 bytes of an Ed25519 public key, base64
 * @param name the signer's display name
 */
public record Signer(String key, String name) {
    /** The file in the data directory that lists the signers that the node trusts. */
    public static final String TRUSTED = "trusted-signers";

    static final String ALGORITHM = "Ed25519";
    private static final Pattern LINE =
            Pattern.compile("stardust-public-key ([A-Za-z0-9+/]{43}=) ([A-Za-z0-9._@+-]{1,64})");

    /** The X.509 prefix of an Ed25519 public key (RFC 8410). */
    private static final byte[] X509 = HexFormat.of().parseHex("302a300506032b6570032100");

    /** A domain separator, so that a signature made for another purpose is not valid. */
    private static final byte[] SUBJECT = "stardust bundle 1\n".getBytes(StandardCharsets.US_ASCII);

    /** Reads one signer per line, ignoring blank lines and # comments. A missing file has no signers. */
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
                    file + " has an invalid line: expected 'stardust-public-key KEY NAME', as in the .pub file that"
                            + " 'stardust bundle keygen' writes");
        }
        return new Signer(parts.group(1), parts.group(2));
    }

    /** Returns the line for a {@code .pub} or trusted signers file. */
    public String line() {
        return "stardust-public-key " + key + " " + name;
    }

    /** Returns the bytes that a bundle's signature covers. */
    static byte[] message(ChunkId root) {
        return ByteBuffer.allocate(SUBJECT.length + ChunkId.BYTES)
                .put(SUBJECT)
                .put(root.toBytes())
                .array();
    }

    /** Verifies a bundle's signature against a public key. */
    static boolean signed(byte[] key, ChunkId root, byte[] signature) {
        return verify(key, message(root), signature);
    }

    /**
     * Verifies the name file of a published image.
     *
     * @return its signer, or empty if it is unsigned or the signer is not in {@code trusted}
     * @throws IOException if the signature is invalid
     */
    public static Optional<Signer> ofImage(NameFile file, List<Signer> trusted) throws IOException {
        Base64.Decoder base64 = Base64.getDecoder();
        if (file.signer() != null
                && !verify(base64.decode(file.signer()), file.signedBytes(), base64.decode(file.signature()))) {
            throw new DistributionException("the signature of the published image " + file.name()
                    + " is invalid, so its name file was modified or damaged: ask the publisher to push it again");
        }
        return trusted.stream()
                .filter(signer -> signer.key().equals(file.signer()))
                .findFirst();
    }

    private static boolean verify(byte[] key, byte[] message, byte[] signature) {
        try {
            Signature check = Signature.getInstance(ALGORITHM);
            check.initVerify(publicKey(key));
            check.update(message);
            return check.verify(signature);
        } catch (GeneralSecurityException e) {
            return false; // The key or the signature is malformed.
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
