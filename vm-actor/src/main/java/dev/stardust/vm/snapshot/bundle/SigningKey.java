package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.registry.published.NameFile;
import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;

/** A private Ed25519 key for signing bundles, stored in a text file that only its owner can read. */
public final class SigningKey {
    private static final String PRIVATE = "stardust-private-key ";

    private final PrivateKey key;
    private final Signer signer;

    private SigningKey(PrivateKey key, Signer signer) {
        this.key = key;
        this.signer = signer;
    }

    /**
     * Generates a key in a new file, and writes the public key next to it with the suffix {@code .pub}.
     *
     * @param name the signer's display name
     */
    public static SigningKey make(Path file, String name) throws IOException {
        Path others = file.resolveSibling(file.getFileName() + ".pub");
        for (Path there : List.of(file, others)) {
            if (Files.exists(there)) {
                throw new FileAlreadyExistsException(
                        there.toString(), null, "the file already exists; choose another name for the key");
            }
        }
        try {
            KeyPair pair = KeyPairGenerator.getInstance(Signer.ALGORITHM).generateKeyPair();
            byte[] encoded = pair.getPublic().getEncoded();
            byte[] known =
                    Arrays.copyOfRange(encoded, encoded.length - BundleFormat.Footer.SIGNER_BYTES, encoded.length);
            String line = new Signer(Base64.getEncoder().encodeToString(known), name).line();
            SigningKey made = new SigningKey(pair.getPrivate(), Signer.of(line, file));
            made.write(file);
            Files.writeString(others, line + "\n", StandardOpenOption.CREATE_NEW);
            return made;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this Java runtime lacks " + Signer.ALGORITHM, e);
        }
    }

    private void write(Path file) throws IOException {
        Files.createFile(file, OwnerOnly.file());
        String text = "# Private key for signing bundles as " + signer.name() + ". Keep this file secret.\n" + PRIVATE
                + Base64.getEncoder().encodeToString(key.getEncoded()) + "\n" + signer.line() + "\n";
        Files.write(file, text.getBytes(StandardCharsets.US_ASCII));
    }

    /** Reads a key that {@link #make} wrote. */
    public static SigningKey read(Path file) throws IOException {
        if (!Files.isRegularFile(file)) {
            throw new NoSuchFileException(
                    file.toString(), null, "the key file does not exist; create one with 'stardust bundle keygen'");
        }
        List<String> lines = Files.readAllLines(file).stream()
                .filter(line -> !line.isBlank() && !line.startsWith("#"))
                .toList();
        if (lines.size() != 2 || !lines.get(0).startsWith(PRIVATE)) {
            throw new BundleException(
                    file + " does not contain a private signing key: specify the key file that 'stardust bundle"
                            + " keygen' wrote, not the .pub file");
        }
        if (Files.getPosixFilePermissions(file).stream()
                .anyMatch(allowed -> !allowed.name().startsWith("OWNER"))) {
            throw new BundleException(
                    "the private key " + file + " is accessible to other users: run chmod 600 " + file);
        }
        try {
            byte[] encoded = Base64.getDecoder()
                    .decode(lines.get(0).substring(PRIVATE.length()).strip());
            SigningKey read = new SigningKey(
                    KeyFactory.getInstance(Signer.ALGORITHM).generatePrivate(new PKCS8EncodedKeySpec(encoded)),
                    Signer.of(lines.get(1), file));
            if (!Signer.signed(read.signer.keyBytes(), ChunkId.ZERO, read.sign(ChunkId.ZERO))) {
                throw new BundleException(
                        "the private and public keys in " + file + " do not match: restore the file from a backup");
            }
            return read;
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new BundleException(
                    "the key in " + file
                            + " is damaged: restore it from a backup, or create a new one with 'stardust bundle keygen'",
                    e);
        }
    }

    /** Returns the matching public key and name. */
    public Signer signer() {
        return signer;
    }

    /** Signs the name file of a published image. */
    public NameFile sign(NameFile file) {
        String signature = Base64.getEncoder().encodeToString(sign(file.signedBytes()));
        return new NameFile(file.name(), file.manifest(), signer.key(), signature);
    }

    byte[] sign(ChunkId root) {
        return sign(Signer.message(root));
    }

    private byte[] sign(byte[] message) {
        try {
            Signature signature = Signature.getInstance(Signer.ALGORITHM);
            signature.initSign(key);
            signature.update(message);
            return signature.sign();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("cannot sign with the key", e);
        }
    }
}
