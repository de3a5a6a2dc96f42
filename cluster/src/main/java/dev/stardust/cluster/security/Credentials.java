package dev.stardust.cluster.security;

import java.net.Socket;
import java.security.KeyStore;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509TrustManager;

/**
 * A node's TLS credentials: its own certificate, and the cluster CA that it trusts. The certificate is reissued on the
 * first connection after it is a day old.
 */
public final class Credentials extends X509ExtendedKeyManager {
    /** The only supported TLS version. */
    public static final String PROTOCOL = "TLSv1.3";

    private static final Duration RENEWED_AFTER = Duration.ofDays(1);
    private static final Duration LIFE = Duration.ofDays(30);

    private final HostKey key;
    private final String address;
    private final TlsStage stage;
    private final Supplier<Instant> clock;
    private final PeerTrust trust = new PeerTrust();
    private final SSLContext context;

    /** Aliases are never reused, because TLS libraries cache the key of each alias. */
    private final Deque<Map.Entry<String, KeyStore.PrivateKeyEntry>> issued = new ArrayDeque<>();

    private Instant issuedAt;
    private volatile Authority authority;

    /** The CA's certificate as its predecessor has signed it, or null. */
    private X509Certificate crossSigned;

    /** Creates the credentials of the node at that address, with TLS required. */
    public Credentials(Authority authority, String address, Supplier<Instant> clock) {
        this(authority, address, clock, TlsStage.REQUIRES, HostKey.create());
    }

    /** Creates the credentials of a node with its host's key. */
    public Credentials(Authority authority, String address, Supplier<Instant> clock, TlsStage stage, HostKey key) {
        this.key = key;
        this.stage = stage;
        this.authority = authority;
        this.address = address;
        this.clock = clock;
        trust.trust(authority.certificate());
        context = Trust.context(this, trust);
    }

    /** Returns the TLS stage of a node; null credentials mean plain text. */
    public static TlsStage stageOf(Credentials credentials) {
        return credentials == null ? TlsStage.PLAIN : credentials.stage;
    }

    public Authority authority() {
        return authority;
    }

    String address() {
        return address;
    }

    /** Uses another CA for new connections. */
    public synchronized void rotate(Authority next, X509Certificate signedByPrevious) {
        authority = next;
        crossSigned = signedByPrevious;
        issuedAt = null;
        trust.trust(next.certificate());
    }

    /** From now on, trusts only the nodes with these key fingerprints, and disconnects all others. */
    public void admitOnly(Set<String> keys) {
        trust.admitOnly(keys);
    }

    public X509TrustManager trust() {
        return trust;
    }

    public SSLContext context() {
        return context;
    }

    /** Creates one end of a mutual TLS connection between nodes. */
    public SSLEngine engine(String host, int port, boolean client) {
        SSLEngine engine = context.createSSLEngine(host, port);
        engine.setUseClientMode(client);
        engine.setNeedClientAuth(true);
        engine.setEnabledProtocols(new String[] {PROTOCOL});
        return engine;
    }

    private synchronized String alias(String... keyTypes) {
        if (!Arrays.asList(keyTypes).contains("EC")) {
            return null;
        }
        Instant now = clock.get();
        if (issuedAt == null || Duration.between(issuedAt, now).abs().compareTo(RENEWED_AFTER) >= 0) {
            issued.addFirst(Map.entry(UUID.randomUUID().toString(), issue(now)));
            issuedAt = now;
            if (issued.size() > 2) {
                issued.removeLast();
            }
        }
        return issued.getFirst().getKey();
    }

    private KeyStore.PrivateKeyEntry issue(Instant now) {
        KeyStore.PrivateKeyEntry own = authority.issue(key.pair(), address, now, LIFE);
        return new KeyStore.PrivateKeyEntry(
                own.getPrivateKey(),
                Stream.concat(Stream.of(own.getCertificateChain()), Stream.ofNullable(crossSigned))
                        .toArray(X509Certificate[]::new));
    }

    private synchronized Optional<KeyStore.PrivateKeyEntry> entry(String alias) {
        return issued.stream()
                .filter(one -> one.getKey().equals(alias))
                .map(Map.Entry::getValue)
                .findFirst();
    }

    @Override
    public X509Certificate[] getCertificateChain(String alias) {
        return entry(alias)
                .map(one -> Stream.of(one.getCertificateChain()).toArray(X509Certificate[]::new))
                .orElse(null);
    }

    @Override
    public PrivateKey getPrivateKey(String alias) {
        return entry(alias).map(KeyStore.PrivateKeyEntry::getPrivateKey).orElse(null);
    }

    @Override
    public String[] getClientAliases(String keyType, Principal[] issuers) {
        return Stream.ofNullable(alias(keyType)).toArray(String[]::new);
    }

    @Override
    public String[] getServerAliases(String keyType, Principal[] issuers) {
        return getClientAliases(keyType, issuers);
    }

    @Override
    public String chooseClientAlias(String[] keyTypes, Principal[] issuers, Socket socket) {
        return alias(keyTypes);
    }

    @Override
    public String chooseServerAlias(String keyType, Principal[] issuers, Socket socket) {
        return alias(keyType);
    }

    @Override
    public String chooseEngineClientAlias(String[] keyTypes, Principal[] issuers, SSLEngine engine) {
        return alias(keyTypes);
    }

    @Override
    public String chooseEngineServerAlias(String keyType, Principal[] issuers, SSLEngine engine) {
        return alias(keyType);
    }
}
