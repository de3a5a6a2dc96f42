package dev.stardust.cluster.security;

import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.security.KeyStore;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Locale;
import java.util.Optional;
import javax.net.ssl.ExtendedSSLSession;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509TrustManager;

/**
 * The TLS context of a node's HTTP API. A client that asks for a name of the operator's certificate gets that one, and all
 * others get the node's.
 */
public final class ApiTls extends X509ExtendedKeyManager {
    private final Credentials node;
    private final OwnCertificate own;

    private ApiTls(Credentials node, OwnCertificate own) {
        this.node = node;
        this.own = own;
    }

    /** The context accepts any client certificate. The server checks its key for each request, and can explain a refusal. */
    public static SSLContext context(Credentials node, OwnCertificate own) {
        return Trust.context(new ApiTls(node, own), new X509TrustManager() {
            @Override
            public void checkClientTrusted(X509Certificate[] chain, String type) {}

            @Override
            public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
                throw new CertificateException("this TLS context makes no connections");
            }

            @Override
            public X509Certificate[] getAcceptedIssuers() {
                return node.trust().getAcceptedIssuers(); // Keeps a browser from offering its user's certificates.
            }
        });
    }

    /** Other nodes connect to the node's own address, and need its host key. */
    @Override
    public String chooseEngineServerAlias(String keyType, Principal[] issuers, SSLEngine engine) {
        Optional<OwnCertificate.Loaded> asked = ((ExtendedSSLSession) engine.getHandshakeSession())
                .getRequestedServerNames().stream()
                        .map(name -> new String(name.getEncoded(), StandardCharsets.US_ASCII).toLowerCase(Locale.ROOT))
                        .filter(name -> !name.equalsIgnoreCase(node.address()))
                        .flatMap(name -> own.current().filter(loaded -> loaded.covers(name)).stream())
                        .findFirst();
        return asked.isEmpty()
                ? node.chooseEngineServerAlias(keyType, issuers, engine)
                : asked.filter(loaded ->
                                loaded.entry().getPrivateKey().getAlgorithm().equals(keyType))
                        .map(OwnCertificate.Loaded::alias)
                        .orElse(null);
    }

    private Optional<KeyStore.PrivateKeyEntry> ownEntry(String alias) {
        return own.current().filter(loaded -> loaded.alias().equals(alias)).map(OwnCertificate.Loaded::entry);
    }

    @Override
    public X509Certificate[] getCertificateChain(String alias) {
        return ownEntry(alias)
                .map(entry -> (X509Certificate[]) entry.getCertificateChain())
                .orElseGet(() -> node.getCertificateChain(alias));
    }

    @Override
    public PrivateKey getPrivateKey(String alias) {
        return ownEntry(alias).map(KeyStore.PrivateKeyEntry::getPrivateKey).orElseGet(() -> node.getPrivateKey(alias));
    }

    @Override
    public String[] getServerAliases(String keyType, Principal[] issuers) {
        return node.getServerAliases(keyType, issuers);
    }

    @Override
    public String chooseServerAlias(String keyType, Principal[] issuers, Socket socket) {
        return node.chooseServerAlias(keyType, issuers, socket);
    }

    @Override
    public String[] getClientAliases(String keyType, Principal[] issuers) {
        return new String[0];
    }

    @Override
    public String chooseClientAlias(String[] keyTypes, Principal[] issuers, Socket socket) {
        return null;
    }
}
