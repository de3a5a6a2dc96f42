package dev.stardust.cluster.security;

import dev.stardust.cluster.text.EncodedText;
import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.asn1.x9.X9ObjectIdentifiers;
import org.bouncycastle.openssl.PEMKeyPair;
import org.bouncycastle.openssl.PEMParser;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A certificate for the HTTP API that the operator provides as two PEM files. They are read again when they change.
 * Thread-safe.
 */
public final class OwnCertificate {
    private static final Logger LOG = LoggerFactory.getLogger(OwnCertificate.class);
    private static final int DNS_NAME = 2;

    /** @param alias differs for each version of the files, because TLS libraries cache the key of an alias */
    record Loaded(String alias, KeyStore.PrivateKeyEntry entry, List<String> names) {
        boolean covers(String host) {
            return names.contains(host) || names.contains(host.replaceFirst("^[^.]+", "*"));
        }
    }

    private final Path certificate;
    private final Path key;
    private List<Long> seen = List.of(0L, 0L);
    private Loaded loaded;

    public OwnCertificate(Path certificate, Path key) {
        this.certificate = certificate;
        this.key = key;
    }

    /** Returns empty without the files. If they are unusable, the earlier version stays, because a renewal writes one after the other. */
    synchronized Optional<Loaded> current() {
        List<Long> times =
                List.of(certificate.toFile().lastModified(), key.toFile().lastModified());
        if (!times.equals(seen)) {
            seen = times;
            try {
                loaded = Files.exists(certificate) ? load() : null;
            } catch (IOException e) {
                LOG.warn("{}", e.getMessage());
            }
        }
        return Optional.ofNullable(loaded);
    }

    /** Throws if the files exist but are unusable. */
    public void validate() throws IOException {
        if (Files.exists(certificate)) {
            Loaded unused = load();
        }
    }

    private Loaded load() throws IOException {
        try {
            List<X509Certificate> chain = Trust.certificates(certificate);
            PrivateKey secret = readKey();
            requirePair(secret, chain.get(0));
            List<String> names = Stream.ofNullable(chain.get(0).getSubjectAlternativeNames())
                    .flatMap(Collection::stream)
                    .filter(name -> name.get(0).equals(DNS_NAME))
                    .map(name -> name.get(1).toString().toLowerCase(Locale.ROOT))
                    .toList();
            if (names.isEmpty()) {
                throw new IOException("the certificate has no DNS name as a subject alternative name");
            }
            return new Loaded(
                    UUID.randomUUID().toString(),
                    new KeyStore.PrivateKeyEntry(secret, chain.toArray(X509Certificate[]::new)),
                    names);
        } catch (GeneralSecurityException | IOException | IllegalArgumentException | IllegalStateException e) {
            throw new IOException(
                    "cannot use " + certificate + " and " + key + " for the API: "
                            + (e instanceof NoSuchFileException ? "there is no file " : "") + e.getMessage()
                            + ". Correct or remove these files",
                    e);
        }
    }

    private PrivateKey readKey() throws IOException, GeneralSecurityException {
        byte[] bytes = Files.readAllBytes(key);
        String text = Trust.isDer(bytes) ? "" : EncodedText.decode(key.toString(), bytes);
        try (PEMParser blocks = new PEMParser(new StringReader(text.substring(Math.max(0, text.indexOf("-----")))))) {
            for (Object block = blocks.readObject(); block != null; block = blocks.readObject()) {
                if ((block instanceof PEMKeyPair pair ? pair.getPrivateKeyInfo() : block)
                        instanceof PrivateKeyInfo info) {
                    boolean curve =
                            info.getPrivateKeyAlgorithm().getAlgorithm().equals(X9ObjectIdentifiers.id_ecPublicKey);
                    return KeyFactory.getInstance(curve ? "EC" : "RSA")
                            .generatePrivate(new PKCS8EncodedKeySpec(info.getEncoded()));
                }
            }
        }
        throw new IOException("the key file has no RSA or EC key in PEM form without a password");
    }

    private static void requirePair(PrivateKey secret, X509Certificate leaf)
            throws GeneralSecurityException, IOException {
        Signature signature =
                Signature.getInstance(secret.getAlgorithm().equals("EC") ? "SHA256withECDSA" : "SHA256withRSA");
        signature.initSign(secret);
        byte[] signed = signature.sign();
        signature.initVerify(leaf.getPublicKey());
        if (!signature.verify(signed)) {
            throw new IOException("the key does not belong to the first certificate");
        }
    }
}
