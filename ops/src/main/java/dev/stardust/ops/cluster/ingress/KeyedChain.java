package dev.stardust.ops.cluster.ingress;

import dev.stardust.cluster.security.Trust;
import dev.stardust.ops.api.input.Names;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.CertificateKeys;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.CertificateException;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.security.interfaces.ECKey;
import java.security.interfaces.RSAKey;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.KeyPurposeId;

/**
 * A certificate chain with its private key.
 *
 * @param chain starts with the server's certificate, and each certificate is followed by its issuer
 */
record KeyedChain(List<X509Certificate> chain, PrivateKey key) {
    /** The proxy loads at most 30,000 characters, of which the largest key takes 6,400. */
    static final int MAX_CHAIN_CHARS = 22 << 10;

    private static final int MAX_FILE_CHARS = 256 << 10;
    private static final int MIN_RSA_BITS = 2048;
    private static final int MAX_RSA_BITS = 8192;
    private static final Duration CLOCK_SKEW = Duration.ofMinutes(5);
    private static final Pattern WEAK_SIGNATURE = Pattern.compile("(?i)(MD[25]|SHA1)with.*");

    /**
     * Reads a user's key and certificates, in any order, and checks that the proxy can serve them.
     *
     * @throws IOException with the cause and the remedy
     */
    static KeyedChain parse(String pem, Instant now) throws IOException {
        if (pem.length() > MAX_FILE_CHARS) {
            throw new IOException("the files are too large. Pass only the certificate, its intermediates and its key");
        }
        List<X509Certificate> others = certificates(pem);
        Set<PrivateKey> keys = new LinkedHashSet<>(Pem.privateKeys(pem));
        if (keys.size() != 1) {
            throw new IOException(
                    keys.isEmpty()
                            ? "the files have no private key in PEM format. Pass the key's file after the certificate's"
                            : "the files have " + keys.size() + " private keys. Pass only the certificate's own");
        }
        PrivateKey key = keys.iterator().next();
        requireSupported(key);
        List<X509Certificate> chain = new ArrayList<>();
        Optional<X509Certificate> next = others.stream()
                .filter(certificate -> matches(certificate, key))
                .max(Comparator.comparing(KeyedChain::notAfter));
        if (next.isEmpty()) {
            throw new IOException(
                    "the key does not belong to the certificate. Pass the key that the certificate was requested with");
        }
        while (next.isPresent()) {
            X509Certificate last = next.get();
            chain.add(last);
            others.remove(last);
            next = others.stream().filter(issuer -> isIssuedBy(last, issuer)).findFirst();
        }
        if (!others.isEmpty()) {
            throw new IOException(subjectOf(others.get(0))
                    + " is not part of the certificate's chain. Remove it, or add the missing intermediate");
        }
        KeyedChain parsed = new KeyedChain(chain, key);
        parsed.validate(now);
        return parsed;
    }

    private static List<X509Certificate> certificates(String pem) throws IOException {
        int blocks = pem.split("-----BEGIN CERTIFICATE-----", -1).length - 1;
        if (blocks == 0) {
            throw new IOException("the files have no certificate in PEM format. "
                    + (pem.contains("CERTIFICATE REQUEST-----")
                            ? "Pass the certificate that the CA has issued, not the request for it"
                            : "Pass a file with the line -----BEGIN CERTIFICATE-----"));
        }
        String damaged = "a certificate is cut off or damaged. Copy it again, with its BEGIN and END lines";
        try {
            List<X509Certificate> all = Trust.pemCertificates(pem);
            if (all.size() != blocks || pem.split("-----END CERTIFICATE-----", -1).length - 1 != blocks) {
                throw new IOException(damaged);
            }
            return new ArrayList<>(new LinkedHashSet<>(all));
        } catch (CertificateException e) {
            throw new IOException(damaged, e);
        }
    }

    private static void requireSupported(PrivateKey key) throws IOException {
        boolean supported = key instanceof RSAKey rsa
                ? key.getAlgorithm().equals("RSA")
                        && rsa.getModulus().bitLength() >= MIN_RSA_BITS
                        && rsa.getModulus().bitLength() <= MAX_RSA_BITS
                : key instanceof ECKey ec
                        && Set.of(256, 384, 521)
                                .contains(ec.getParams().getOrder().bitLength());
        if (!supported) {
            throw new IOException("browsers do not accept this type or size of key. Use RSA with " + MIN_RSA_BITS
                    + " to " + MAX_RSA_BITS + " bits, or ECDSA with P-256 or P-384");
        }
    }

    static boolean matches(X509Certificate certificate, PrivateKey key) {
        try {
            Signature signature = Signature.getInstance(key instanceof RSAKey ? "SHA256withRSA" : "SHA256withECDSA");
            signature.initSign(key);
            byte[] signed = signature.sign();
            signature.initVerify(certificate.getPublicKey());
            return signature.verify(signed);
        } catch (GeneralSecurityException e) {
            return false;
        }
    }

    private static boolean isIssuedBy(X509Certificate certificate, X509Certificate issuer) {
        try {
            certificate.verify(issuer.getPublicKey());
            return certificate.getIssuerX500Principal().equals(issuer.getSubjectX500Principal());
        } catch (GeneralSecurityException e) {
            return false;
        }
    }

    private void validate(Instant now) throws IOException {
        for (X509Certificate certificate : chain) {
            boolean isLeaf = certificate.equals(leaf());
            if (!isLeaf && isIssuedBy(certificate, certificate)) {
                continue; // Clients use their own copy of a root.
            }
            String subject = isLeaf ? "it" : "the intermediate " + subjectOf(certificate);
            if (!notAfter(certificate).isAfter(now)) {
                throw new IOException(subject + " expired at " + notAfter(certificate) + ". Get a new one from the CA");
            }
            if (notBefore(certificate).isAfter(now.plus(CLOCK_SKEW))) {
                throw new IOException(subject + " is not valid before " + notBefore(certificate) + ". Add it then");
            }
            if (WEAK_SIGNATURE.matcher(certificate.getSigAlgName()).matches()) {
                throw new IOException(subject + " is signed with " + certificate.getSigAlgName()
                        + ", which clients reject. Get one with SHA-256 from the CA");
            }
        }
        if (names().isEmpty()) {
            throw new IOException("it has no host name in its subjectAltName, and browsers ignore the common name."
                    + " Get one with subjectAltName=DNS:NAME");
        }
        if (!isForServers()) {
            throw new IOException("its extended key usage excludes TLS servers. Get one with serverAuth");
        }
        if (Pem.of(chain).length() > MAX_CHAIN_CHARS) {
            throw new IOException("its chain exceeds " + (MAX_CHAIN_CHARS >> 10) + " KiB. Get one with fewer names");
        }
    }

    private boolean isForServers() throws IOException {
        try {
            List<String> purposes = leaf().getExtendedKeyUsage();
            return purposes == null
                    || Stream.of(KeyPurposeId.id_kp_serverAuth, KeyPurposeId.anyExtendedKeyUsage)
                            .anyMatch(purpose -> purposes.contains(purpose.getId()));
        } catch (CertificateParsingException e) {
            throw new IOException("its extended key usage is damaged. Get a new one from the CA", e);
        }
    }

    /** Returns the DNS names that a route can have, and their wildcards. Other text must not reach the proxy. */
    List<String> names() throws IOException {
        try {
            Collection<List<?>> all = Objects.requireNonNullElse(leaf().getSubjectAlternativeNames(), List.of());
            return all.stream()
                    .filter(name -> name.get(0).equals(GeneralName.dNSName))
                    .map(name -> name.get(1).toString().toLowerCase(Locale.ROOT))
                    .filter(name -> HttpRoute.HOST
                            .matcher(name.startsWith("*.") ? name.substring(2) : name)
                            .matches())
                    .distinct()
                    .toList();
        } catch (CertificateParsingException e) {
            throw new IOException("its subjectAltName is damaged. Get a new one from the CA", e);
        }
    }

    /** Whether the certificate has an issuer, but comes without it. */
    boolean lacksIssuer() {
        return chain.size() == 1 && !isIssuedBy(leaf(), leaf());
    }

    CertificateEntry entry(String id, CertificateEntry.Source source, String issuer, CertificateKeys keys)
            throws IOException {
        return new CertificateEntry(
                source,
                source == CertificateEntry.Source.UPLOADED ? names() : List.of(id),
                Pem.of(chain),
                keys.encrypt(id, Pem.of(key)),
                leaf().getSerialNumber().toString(16),
                notBefore(leaf()).toEpochMilli(),
                notAfter(leaf()).toEpochMilli(),
                issuer);
    }

    X509Certificate leaf() {
        return chain.get(0);
    }

    private static String subjectOf(X509Certificate certificate) {
        return "'" + Names.printable(certificate.getSubjectX500Principal().getName()) + "'";
    }

    private static Instant notBefore(X509Certificate certificate) {
        return certificate.getNotBefore().toInstant();
    }

    private static Instant notAfter(X509Certificate certificate) {
        return certificate.getNotAfter().toInstant();
    }

    /** Omits the key. */
    @Override
    public String toString() {
        return subjectOf(leaf());
    }
}
