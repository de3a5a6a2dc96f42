package dev.stardust.cluster.security;

import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSession;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.X509ExtendedTrustManager;

/**
 * Decides whether a certificate belongs to another node. At first the cluster's CA decides. Once there is a list of admitted
 * keys, only that list does. Thread-safe.
 */
final class PeerTrust extends X509ExtendedTrustManager {
    @FunctionalInterface
    private interface Check {
        void by(X509ExtendedTrustManager authority) throws CertificateException;
    }

    /** The peer's key of each connection that may still be open. */
    private final Map<SSLEngine, String> connections = new WeakHashMap<>();

    private volatile X509ExtendedTrustManager authority;
    private volatile Set<String> admitted;

    void trust(X509Certificate other) {
        authority = (X509ExtendedTrustManager) Trust.in(other);
    }

    /** Closes the connections of all other keys. */
    void admitOnly(Set<String> keys) {
        List<SSLEngine> shutOut;
        synchronized (connections) {
            admitted = Set.copyOf(keys);
            shutOut = connections.entrySet().stream()
                    .filter(peer -> !keys.contains(peer.getValue()))
                    .map(Map.Entry::getKey)
                    .toList();
            shutOut.forEach(connections::remove);
        }
        shutOut.forEach(PeerTrust::close);
    }

    private static void close(SSLEngine engine) {
        engine.closeOutbound();
        try {
            engine.closeInbound();
        } catch (SSLException e) {
            // The engine is closed, and reports that its peer has not closed it.
        }
    }

    private void check(X509Certificate[] chain, SSLEngine engine, SSLSession handshake, Check check)
            throws CertificateException {
        String key = Trust.fingerprint(chain[0].getPublicKey());
        if (admitted == null) {
            check.by(authority);
        }
        synchronized (connections) {
            if (admitted != null && !admitted.contains(key)) {
                throw new CertificateException("the key of this node is not admitted to the cluster");
            }
            if (engine != null) {
                connections.put(engine, key);
            }
        }
        if (handshake != null) {
            handshake.invalidate(); // A resumed session would skip this check.
        }
    }

    private static SSLSession handshakeOf(Socket socket) {
        return socket instanceof SSLSocket tls ? tls.getHandshakeSession() : null;
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine) throws CertificateException {
        check(chain, engine, engine.getHandshakeSession(), ca -> ca.checkClientTrusted(chain, type, engine));
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket) throws CertificateException {
        check(chain, null, handshakeOf(socket), ca -> ca.checkClientTrusted(chain, type, socket));
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
        check(chain, null, null, ca -> ca.checkClientTrusted(chain, type));
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine) throws CertificateException {
        check(chain, engine, engine.getHandshakeSession(), ca -> ca.checkServerTrusted(chain, type, engine));
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket) throws CertificateException {
        check(chain, null, handshakeOf(socket), ca -> ca.checkServerTrusted(chain, type, socket));
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
        check(chain, null, null, ca -> ca.checkServerTrusted(chain, type));
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return authority.getAcceptedIssuers();
    }
}
