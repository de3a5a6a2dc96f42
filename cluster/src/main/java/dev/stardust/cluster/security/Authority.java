package dev.stardust.cluster.security;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.math.BigInteger;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.Date;
import java.util.stream.Stream;
import javax.security.auth.x500.X500Principal;
import org.bouncycastle.asn1.nist.NISTObjectIdentifiers;
import org.bouncycastle.asn1.x509.AlgorithmIdentifier;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.ExtendedKeyUsage;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.asn1.x509.KeyUsage;
import org.bouncycastle.asn1.x9.X9ObjectIdentifiers;
import org.bouncycastle.cert.X509v3CertificateBuilder;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.cert.jcajce.JcaX509ExtensionUtils;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.crypto.Signer;
import org.bouncycastle.crypto.digests.SHA256Digest;
import org.bouncycastle.crypto.signers.DSADigestSigner;
import org.bouncycastle.crypto.signers.ECDSASigner;
import org.bouncycastle.crypto.signers.HMacDSAKCalculator;
import org.bouncycastle.crypto.util.PrivateKeyFactory;
import org.bouncycastle.operator.ContentSigner;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.bc.BcContentSignerBuilder;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;
import org.bouncycastle.util.IPAddress;

/**
 * The cluster's certificate authority (CA). Every node has the CA key and signs its own certificate, so renewal never
 * depends on another node.
 */
public record Authority(X509Certificate certificate, PrivateKey key) {
    /** The tolerated clock skew between hosts. */
    private static final Duration SKEW = Duration.ofDays(1);

    private static final Duration LIFE = Duration.ofDays(30L * 365);
    private static final String CERTIFICATE = "CERTIFICATE";
    static final String KEY = "PRIVATE KEY";
    private static final int PEM_LINE = 64;
    private static final int SERIAL_BITS = 127;
    private static final SecureRandom RANDOM = new SecureRandom();

    /** Creates the authority of a new cluster. */
    public static Authority make(String cluster, Instant now) {
        try {
            KeyPair pair = pair();
            X500Principal name = new X500Principal("CN=Stardust " + cluster);
            return new Authority(
                    signed(asAuthority(builder(name, name, pair, now, LIFE), pair.getPublic()), pair.getPrivate()),
                    pair.getPrivate());
        } catch (GeneralSecurityException | IOException | OperatorCreationException e) {
            throw new IllegalStateException("cannot create the cluster's certificate authority", e);
        }
    }

    private static X509v3CertificateBuilder asAuthority(X509v3CertificateBuilder builder, PublicKey key)
            throws GeneralSecurityException, IOException {
        JcaX509ExtensionUtils identifiers = new JcaX509ExtensionUtils();
        return builder.addExtension(Extension.basicConstraints, true, new BasicConstraints(0))
                .addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.keyCertSign))
                .addExtension(Extension.subjectKeyIdentifier, false, identifiers.createSubjectKeyIdentifier(key))
                .addExtension(Extension.authorityKeyIdentifier, false, identifiers.createAuthorityKeyIdentifier(key));
    }

    /**
     * Returns the certificate that clients trust. Older versions created authorities without key identifiers, which strict verifiers
     * reject; those get a second certificate with the same name and key, so that either one verifies every node. {@link #certificate}
     * remains the cluster's identity: join tokens contain its hash, and nodes of older versions compare it.
     */
    private X509Certificate clientCertificate() {
        if (certificate.getExtensionValue(Extension.subjectKeyIdentifier.getId()) != null) {
            return certificate;
        }
        try {
            X509v3CertificateBuilder same = new JcaX509v3CertificateBuilder(
                    certificate.getSubjectX500Principal(),
                    certificate.getSerialNumber().add(BigInteger.ONE),
                    certificate.getNotBefore(),
                    certificate.getNotAfter(),
                    certificate.getSubjectX500Principal(),
                    certificate.getPublicKey());
            return new JcaX509CertificateConverter()
                    .getCertificate(
                            asAuthority(same, certificate.getPublicKey()).build(deterministicSigner()));
        } catch (GeneralSecurityException | IOException | OperatorCreationException e) {
            throw new IllegalStateException("cannot add key identifiers to the certificate of " + this, e);
        }
    }

    /** Signs as RFC 6979 describes, so that all nodes derive the same certificate without talking to each other. */
    private ContentSigner deterministicSigner() throws IOException, OperatorCreationException {
        return new BcContentSignerBuilder(
                new AlgorithmIdentifier(X9ObjectIdentifiers.ecdsa_with_SHA256),
                new AlgorithmIdentifier(NISTObjectIdentifiers.id_sha256)) {
            @Override
            protected Signer createSigner(AlgorithmIdentifier signature, AlgorithmIdentifier digest) {
                return new DSADigestSigner(
                        new ECDSASigner(new HMacDSAKCalculator(new SHA256Digest())), new SHA256Digest());
            }
        }.build(PrivateKeyFactory.createKey(key.getEncoded()));
    }

    /**
     * Returns the certificate of a successor as this CA signs it, as PEM. With it in a node's chain, clients that still trust
     * this CA keep working for that time.
     */
    public String crossSign(Authority next, Instant now, Duration life) {
        try {
            KeyPair pair = new KeyPair(next.certificate.getPublicKey(), next.key);
            JcaX509ExtensionUtils identifiers = new JcaX509ExtensionUtils();
            return pem(
                    CERTIFICATE,
                    encoded(signed(
                            builder(
                                            certificate.getSubjectX500Principal(),
                                            next.certificate.getSubjectX500Principal(),
                                            pair,
                                            now,
                                            life)
                                    .addExtension(Extension.basicConstraints, true, new BasicConstraints(0))
                                    .addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.keyCertSign))
                                    .addExtension(
                                            Extension.subjectKeyIdentifier,
                                            false,
                                            identifiers.createSubjectKeyIdentifier(pair.getPublic()))
                                    .addExtension(
                                            Extension.authorityKeyIdentifier,
                                            false,
                                            identifiers.createAuthorityKeyIdentifier(certificate.getPublicKey())),
                            key)));
        } catch (GeneralSecurityException | IOException | OperatorCreationException e) {
            throw new IllegalStateException("cannot sign the next certificate authority", e);
        }
    }

    /** Returns the fingerprint of the CA's key. */
    public String fingerprint() {
        return Trust.fingerprint(certificate.getPublicKey());
    }

    /** Issues a certificate for the key of the node at that address. */
    KeyStore.PrivateKeyEntry issue(KeyPair pair, String address, Instant now, Duration life) {
        try {
            JcaX509ExtensionUtils identifiers = new JcaX509ExtensionUtils();
            KeyPurposeId[] purposes = {KeyPurposeId.id_kp_serverAuth, KeyPurposeId.id_kp_clientAuth};
            X500Principal subject = new X500Principal("CN=Stardust node");
            X509Certificate leaf = signed(
                    builder(certificate.getSubjectX500Principal(), subject, pair, now, life)
                            .addExtension(Extension.basicConstraints, true, new BasicConstraints(false))
                            .addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.digitalSignature))
                            .addExtension(Extension.extendedKeyUsage, false, new ExtendedKeyUsage(purposes))
                            .addExtension(Extension.subjectAlternativeName, false, names(address))
                            .addExtension(
                                    Extension.subjectKeyIdentifier,
                                    false,
                                    identifiers.createSubjectKeyIdentifier(pair.getPublic()))
                            .addExtension(
                                    Extension.authorityKeyIdentifier,
                                    false,
                                    identifiers.createAuthorityKeyIdentifier(certificate.getPublicKey())),
                    key);
            return new KeyStore.PrivateKeyEntry(pair.getPrivate(), new X509Certificate[] {leaf, certificate});
        } catch (GeneralSecurityException | IOException | OperatorCreationException e) {
            throw new IllegalStateException("cannot create a certificate for " + address, e);
        }
    }

    /** The loopback names are for clients on the node's host, and for those that reach it through an SSH tunnel. */
    private static GeneralNames names(String address) {
        return new GeneralNames(Stream.of(address, "localhost", "127.0.0.1", "::1")
                .distinct()
                .map(name ->
                        new GeneralName(IPAddress.isValid(name) ? GeneralName.iPAddress : GeneralName.dNSName, name))
                .toArray(GeneralName[]::new));
    }

    static KeyPair pair() throws GeneralSecurityException {
        KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
        generator.initialize(new ECGenParameterSpec("secp256r1"));
        return generator.generateKeyPair();
    }

    @SuppressWarnings("JavaUtilDate") // The library accepts only java.util.Date.
    private static X509v3CertificateBuilder builder(
            X500Principal issuer, X500Principal subject, KeyPair pair, Instant now, Duration life) {
        return new JcaX509v3CertificateBuilder(
                issuer,
                new BigInteger(SERIAL_BITS, RANDOM),
                Date.from(now.minus(SKEW)),
                Date.from(now.plus(life)),
                subject,
                pair.getPublic());
    }

    private static X509Certificate signed(X509v3CertificateBuilder builder, PrivateKey by)
            throws GeneralSecurityException, OperatorCreationException {
        return new JcaX509CertificateConverter()
                .getCertificate(builder.build(new JcaContentSignerBuilder("SHA256withECDSA").build(by)));
    }

    /** Returns the CA certificate as PEM, which is all that a client needs. */
    public String publicText() {
        return pem(CERTIFICATE, encoded(clientCertificate()));
    }

    /** The certificate that identifies the cluster and its private key, as PEM. */
    public String secretText() {
        return pem(CERTIFICATE, encoded(certificate)) + pem(KEY, key.getEncoded());
    }

    static byte[] encoded(X509Certificate certificate) {
        try {
            return certificate.getEncoded();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    static String pem(String kind, byte[] bytes) {
        return "-----BEGIN " + kind + "-----\n"
                + Base64.getMimeEncoder(PEM_LINE, new byte[] {'\n'}).encodeToString(bytes) + "\n-----END " + kind
                + "-----\n";
    }

    /** Reads {@link #secretText}. */
    public static Authority parse(String text) throws IOException {
        try {
            return new Authority(
                    (X509Certificate) CertificateFactory.getInstance("X.509")
                            .generateCertificate(new ByteArrayInputStream(part(CERTIFICATE, text))),
                    KeyFactory.getInstance("EC").generatePrivate(new PKCS8EncodedKeySpec(part(KEY, text))));
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new IOException("not a valid cluster CA certificate and key: " + e.getMessage(), e);
        }
    }

    static byte[] part(String kind, String text) {
        String begin = "-----BEGIN " + kind + "-----";
        int from = text.indexOf(begin);
        int to = text.indexOf("-----END " + kind, Math.max(0, from));
        if (from < 0 || to < from + begin.length()) {
            throw new IllegalArgumentException("the " + kind + " block is missing");
        }
        return Base64.getMimeDecoder().decode(text.substring(from + begin.length(), to));
    }

    /** Omits the key. */
    @Override
    public String toString() {
        return certificate.getSubjectX500Principal().getName();
    }
}
