package dev.stardust.vm.bundle;

import dev.stardust.chunk.chunk.ChunkId;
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

/** What somebody signs bundles with: a file of text for its owner alone. */
public final class SigningKey {
    private static final String PRIVATE = "stardust-private-key ";

    private final PrivateKey key;
    private final Signer signer;

    private SigningKey(PrivateKey key, Signer signer) {
        this.key = key;
        this.signer = signer;
    }

    /**
     * Makes a key, in a new file, and a file with {@code .pub} behind its name for all others.
     *
     * @param name what people are to call who has it
     */
    public static SigningKey make(Path file, String name) throws IOException {
        Path others = file.resolveSibling(file.getFileName() + ".pub");
        for (Path there : List.of(file, others)) {
            if (Files.exists(there)) {
                throw new FileAlreadyExistsException(
                        there.toString(), null, "it is there already, choose another name for the key");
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
            throw new IllegalStateException("every Java runtime has " + Signer.ALGORITHM, e);
        }
    }

    private void write(Path file) throws IOException {
        Files.createFile(file, OwnerOnly.file());
        String text = "# Who has this file signs bundles as " + signer.name() + ": keep it to yourself.\n" + PRIVATE
                + Base64.getEncoder().encodeToString(key.getEncoded()) + "\n" + signer.line() + "\n";
        Files.write(file, text.getBytes(StandardCharsets.US_ASCII));
    }

    /** Reads one that {@link #make} wrote. */
    public static SigningKey read(Path file) throws IOException {
        if (!Files.isRegularFile(file)) {
            throw new NoSuchFileException(
                    file.toString(), null, "there is no such key, 'stardust bundle keygen' makes one");
        }
        List<String> lines = Files.readAllLines(file).stream()
                .filter(line -> !line.isBlank() && !line.startsWith("#"))
                .toList();
        if (lines.size() != 2 || !lines.get(0).startsWith(PRIVATE)) {
            throw new BundleException(
                    file + " has no key to sign with: name the file that 'stardust bundle keygen' wrote, not its .pub");
        }
        if (Files.getPosixFilePermissions(file).stream()
                .anyMatch(allowed -> !allowed.name().startsWith("OWNER"))) {
            throw new BundleException("others than its owner may use the key " + file + ": chmod 600 " + file);
        }
        try {
            byte[] encoded = Base64.getDecoder()
                    .decode(lines.get(0).substring(PRIVATE.length()).strip());
            SigningKey read = new SigningKey(
                    KeyFactory.getInstance(Signer.ALGORITHM).generatePrivate(new PKCS8EncodedKeySpec(encoded)),
                    Signer.of(lines.get(1), file));
            if (!Signer.signed(read.signer.keyBytes(), ChunkId.ZERO, read.sign(ChunkId.ZERO))) {
                throw new BundleException("the two keys in " + file + " do not belong together: take a copy of it");
            }
            return read;
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new BundleException("the key in " + file + " is damaged: take a copy of it, or make another", e);
        }
    }

    /** Who signs with it. */
    public Signer signer() {
        return signer;
    }

    byte[] sign(ChunkId root) {
        try {
            Signature signature = Signature.getInstance(Signer.ALGORITHM);
            signature.initSign(key);
            signature.update(Signer.message(root));
            return signature.sign();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("a key that signs no more", e);
        }
    }
}
