package dev.stardust.ops.cluster.ingress;

import dev.stardust.cluster.security.Trust;
import java.io.IOException;
import java.math.BigInteger;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Date;
import java.util.List;
import javax.security.auth.x500.X500Principal;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.ExtendedKeyUsage;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.asn1.x509.KeyUsage;
import org.bouncycastle.cert.X509v3CertificateBuilder;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.cert.jcajce.JcaX509ExtensionUtils;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;

/**
 * The ingress's own certificate authority. It is not the cluster's, because API clients accept every certificate of that
 * one as a node's.
 */
record PrivateCa(X509Certificate certificate, PrivateKey key) {
    private static final Duration CA_LIFETIME = Duration.ofDays(30L * 365);
    private static final Duration LIFETIME = Duration.ofDays(90);

    /** For clients whose clock is behind. */
    private static final Duration BACKDATING = Duration.ofHours(1);

    private static final int SERIAL_BITS = 126;
    private static final int MAX_COMMON_NAME = 64;
    private static final SecureRandom RANDOM = new SecureRandom();

    static PrivateCa create(Instant now) throws IOException {
        KeyPair pair = Pem.newPair();
        // A browser may trust the CAs of several clusters, and tells them apart by name.
        X500Principal name = new X500Principal(
                "CN=Stardust ingress CA " + Trust.fingerprint(pair.getPublic()).substring(0, 8));
        X509v3CertificateBuilder builder = builder(name, name, pair.getPublic(), now, CA_LIFETIME)
                .addExtension(Extension.basicConstraints, true, new BasicConstraints(0))
                .addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.keyCertSign));
        return new PrivateCa(sign(builder, pair.getPublic(), pair), pair.getPrivate());
    }

    KeyedChain issue(String host, Instant now) throws IOException {
        KeyPair pair = Pem.newPair();
        X500Principal subject = new X500Principal(host.length() <= MAX_COMMON_NAME ? "CN=" + host : "O=Stardust");
        X509v3CertificateBuilder builder = builder(
                        certificate.getSubjectX500Principal(), subject, pair.getPublic(), now, LIFETIME)
                .addExtension(Extension.basicConstraints, true, new BasicConstraints(false))
                .addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.digitalSignature))
                .addExtension(Extension.extendedKeyUsage, false, new ExtendedKeyUsage(KeyPurposeId.id_kp_serverAuth))
                .addExtension(
                        Extension.subjectAlternativeName,
                        false,
                        new GeneralNames(new GeneralName(GeneralName.dNSName, host)));
        return new KeyedChain(
                List.of(sign(builder, pair.getPublic(), new KeyPair(certificate.getPublicKey(), key))),
                pair.getPrivate());
    }

    @SuppressWarnings("JavaUtilDate") // The library accepts only java.util.Date.
    private static X509v3CertificateBuilder builder(
            X500Principal issuer, X500Principal subject, PublicKey key, Instant now, Duration lifetime) {
        return new JcaX509v3CertificateBuilder(
                issuer,
                new BigInteger(SERIAL_BITS, RANDOM).setBit(SERIAL_BITS),
                Date.from(now.minus(BACKDATING)),
                Date.from(now.plus(lifetime)),
                subject,
                key);
    }

    private static X509Certificate sign(X509v3CertificateBuilder builder, PublicKey subject, KeyPair issuer)
            throws IOException {
        try {
            JcaX509ExtensionUtils identifiers = new JcaX509ExtensionUtils();
            return new JcaX509CertificateConverter()
                    .getCertificate(builder.addExtension(
                                    Extension.subjectKeyIdentifier,
                                    false,
                                    identifiers.createSubjectKeyIdentifier(subject))
                            .addExtension(
                                    Extension.authorityKeyIdentifier,
                                    false,
                                    identifiers.createAuthorityKeyIdentifier(issuer.getPublic()))
                            .build(new JcaContentSignerBuilder("SHA256withECDSA").build(issuer.getPrivate())));
        } catch (GeneralSecurityException | OperatorCreationException e) {
            throw new IOException("the private CA cannot sign: " + e.getMessage(), e);
        }
    }

    /** Omits the key. */
    @Override
    public String toString() {
        return certificate.getSubjectX500Principal().getName();
    }
}
