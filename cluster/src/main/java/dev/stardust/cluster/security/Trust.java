package dev.stardust.cluster.security;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.function.Predicate;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Whom a connection believes. Loads nothing but the JDK: the command line has it too. */
public final class Trust {
    private Trust() {}

    /** All that this authority has signed, and nobody else. */
    static X509TrustManager in(X509Certificate authority) {
        try {
            KeyStore store = KeyStore.getInstance("JKS");
            store.load(null, null);
            store.setCertificateEntry("authority", authority);
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            factory.init(store);
            return (X509TrustManager) factory.getTrustManagers()[0];
        } catch (GeneralSecurityException | IOException e) {
            throw new IllegalStateException(e);
        }
    }

    /** @param own null for one that shows no certificate */
    static SSLContext context(KeyManager own, X509TrustManager trust) {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(own == null ? new KeyManager[0] : new KeyManager[] {own}, new TrustManager[] {trust}, null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** For a client of the cluster whose authority's certificate is in that file. */
    public static SSLContext of(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return context(null, in((X509Certificate)
                    CertificateFactory.getInstance("X.509").generateCertificate(in)));
        } catch (CertificateException e) {
            throw new IOException(file + " is no certificate: copy authority.pem from a node's data folder", e);
        }
    }

    /** For one that knows the authority only by the hash of its certificate, which a node shows behind its own. */
    static SSLContext pinned(Predicate<X509Certificate> isAuthority) {
        return context(null, new X509TrustManager() {
            @Override
            public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
                in(Stream.of(chain)
                                .filter(isAuthority)
                                .findFirst()
                                .orElseThrow(() -> new CertificateException("it is of another cluster than the token")))
                        .checkServerTrusted(chain, type);
            }

            @Override
            public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
                throw new CertificateException("this end serves nobody");
            }

            @Override
            public X509Certificate[] getAcceptedIssuers() {
                return new X509Certificate[0];
            }
        });
    }
}
