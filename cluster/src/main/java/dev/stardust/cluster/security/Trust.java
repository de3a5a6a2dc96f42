package dev.stardust.cluster.security;

import dev.stardust.cluster.security.cipher.GcmProvider;
import dev.stardust.cluster.text.EncodedText;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PublicKey;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/**
 * Builds the TLS contexts that decide which certificates a connection trusts. It loads no cryptography library,
 * because the CLI uses it too.
 */
public final class Trust {
    private static final Pattern PEM = Pattern.compile("-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----");

    private Trust() {}

    /** Trusts only the certificates that this CA has signed. */
    static X509TrustManager in(X509Certificate authority) {
        return in(List.of(authority));
    }

    private static X509TrustManager in(List<X509Certificate> authorities) {
        try {
            KeyStore store = KeyStore.getInstance("JKS");
            store.load(null, null);
            for (X509Certificate authority : authorities) {
                store.setCertificateEntry("authority-" + store.size(), authority);
            }
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            factory.init(store);
            return (X509TrustManager) factory.getTrustManagers()[0];
        } catch (GeneralSecurityException | IOException e) {
            throw new IllegalStateException(e);
        }
    }

    /** @param own null to present no certificate */
    static SSLContext context(KeyManager own, X509TrustManager trust) {
        GcmProvider.install();
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(own == null ? new KeyManager[0] : new KeyManager[] {own}, new TrustManager[] {trust}, null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Returns a client context that trusts the CA certificate in that file. */
    public static SSLContext of(Path file) throws IOException {
        try {
            return context(null, in(certificates(file)));
        } catch (CertificateException e) {
            throw new IOException(file + " is not a certificate: copy authority.pem from a node's data directory", e);
        }
    }

    /** Returns a client context that trusts these authorities and those of the Java runtime. */
    public static SSLContext systemAnd(List<X509Certificate> authorities) {
        try {
            TrustManagerFactory system = TrustManagerFactory.getInstance("PKIX");
            system.init((KeyStore) null);
            List<X509Certificate> all = new ArrayList<>(authorities);
            all.addAll(List.of(((X509TrustManager) system.getTrustManagers()[0]).getAcceptedIssuers()));
            return context(null, in(all));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Reads the one or more certificates of a PEM or DER file. */
    public static List<X509Certificate> certificates(Path file) throws IOException, CertificateException {
        byte[] bytes = Files.readAllBytes(file);
        return isDer(bytes) ? List.of(decode(bytes)) : pemCertificates(EncodedText.decode(file.toString(), bytes));
    }

    /** Whether the bytes start like a DER certificate: with a SEQUENCE of over 127 bytes. No UTF-8 text starts so. */
    public static boolean isDer(byte[] bytes) {
        return bytes.length > 1 && bytes[0] == 0x30 && (bytes[1] & 0xc0) == 0x80;
    }

    /** Parses one or more PEM blocks, and ignores the text around them. */
    public static List<X509Certificate> pemCertificates(String text) throws CertificateException {
        Matcher blocks = PEM.matcher(text);
        List<X509Certificate> certificates = new ArrayList<>();
        try {
            while (blocks.find()) {
                certificates.add(decode(Base64.getMimeDecoder().decode(blocks.group(1))));
            }
        } catch (IllegalArgumentException e) {
            throw new CertificateException("invalid Base64", e);
        }
        if (certificates.isEmpty()) {
            throw new CertificateException("the file has no certificate in PEM or DER format");
        }
        return certificates;
    }

    /** Returns the SHA-256 of a public key, in hex. */
    public static String fingerprint(PublicKey key) {
        return Digests.sha256(key.getEncoded());
    }

    private static X509Certificate decode(byte[] der) throws CertificateException {
        return (X509Certificate)
                CertificateFactory.getInstance("X.509").generateCertificate(new ByteArrayInputStream(der));
    }

    /**
     * Returns a context for a client that knows only the hash of the CA certificate. The node sends that certificate in
     * its chain.
     */
    public static SSLContext pinned(Predicate<X509Certificate> isAuthority) {
        return context(null, new X509TrustManager() {
            @Override
            public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
                in(Stream.of(chain)
                                .filter(isAuthority)
                                .findFirst()
                                .orElseThrow(
                                        () -> new CertificateException(
                                                "the node belongs to a different cluster than expected, or its CA was rotated")))
                        .checkServerTrusted(chain, type);
            }

            @Override
            public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
                throw new CertificateException("this TLS context does not accept client connections");
            }

            @Override
            public X509Certificate[] getAcceptedIssuers() {
                return new X509Certificate[0];
            }
        });
    }
}
