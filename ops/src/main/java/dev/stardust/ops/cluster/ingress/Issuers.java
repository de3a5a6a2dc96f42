package dev.stardust.ops.cluster.ingress;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.security.Trust;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.IssuerEntry;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.security.KeyPair;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.shredzone.acme4j.toolbox.AcmeUtils;
import org.shredzone.acme4j.toolbox.JoseUtils;

/** The stored keys of the private CA and of the ACME account. One account key serves all ACME servers. */
record Issuers(IssuerEntry internal, IssuerEntry acme) {
    /** Returns the stored entries, and new ones in place of those that are missing or lost. Blocks. */
    static Issuers of(ClusterState state, CertificateKeys keys, Instant now) throws IOException {
        IssuerEntry internal = find(state, IssuerEntry.INTERNAL).orElse(null);
        if (internal == null) {
            PrivateCa ca = PrivateCa.create(now);
            internal = new IssuerEntry(
                    keys.encrypt(owner(IssuerEntry.INTERNAL), Pem.of(ca.key())),
                    Pem.of(List.of(ca.certificate())),
                    Trust.fingerprint(ca.certificate().getPublicKey()));
        }
        IssuerEntry acme = find(state, IssuerEntry.ACME).orElse(null);
        if (acme == null) {
            KeyPair pair = Pem.newPair();
            acme = new IssuerEntry(
                    keys.encrypt(owner(IssuerEntry.ACME), Pem.of(pair)),
                    null,
                    AcmeUtils.base64UrlEncode(JoseUtils.thumbprint(pair.getPublic())));
        }
        return new Issuers(internal, acme);
    }

    static Optional<IssuerEntry> find(ClusterState state, String name) {
        return state.find(Kind.ISSUERS, name).filter(issuer -> !CertificateKeys.isLost(state, issuer.key()));
    }

    /** False after a reset of the cluster key, or the restore of a backup without its key. */
    static boolean areComplete(ClusterState state, IngressEntry settings) {
        return find(state, IssuerEntry.INTERNAL).isPresent()
                && find(state, IssuerEntry.ACME)
                        .filter(account -> Objects.equals(settings.thumbprint(), thumbprint(settings, account)))
                        .isPresent();
    }

    private static String thumbprint(IngressEntry settings, IssuerEntry account) {
        return settings.acme() == null ? null : account.fingerprint();
    }

    /** Returns the transaction that stores the settings with their thumbprint, and the keys that the cluster lacks. */
    Change<Void> storedWith(ClusterState state, IngressEntry settings) {
        List<Op> ops = new ArrayList<>();
        if (find(state, IssuerEntry.INTERNAL).isEmpty()) {
            ops.add(Kind.ISSUERS.put(IssuerEntry.INTERNAL, internal));
        }
        if (find(state, IssuerEntry.ACME).isEmpty()) {
            ops.add(Kind.ISSUERS.put(IssuerEntry.ACME, acme));
        }
        ops.add(Kind.INGRESS.put(
                IngressEntry.NAME,
                settings.withThumbprint(
                        thumbprint(settings, find(state, IssuerEntry.ACME).orElse(acme)))));
        return new Change<>(
                List.of(
                        state.unchanged(Kind.INGRESS, IngressEntry.NAME),
                        state.unchanged(Kind.ISSUERS, IssuerEntry.INTERNAL),
                        state.unchanged(Kind.ISSUERS, IssuerEntry.ACME)),
                ops,
                null);
    }

    static PrivateCa privateCa(ClusterState state, CertificateKeys keys) throws IOException {
        IssuerEntry entry = find(state, IssuerEntry.INTERNAL).orElseThrow();
        return new PrivateCa(
                certificates(entry.certificate()).get(0),
                Pem.privateKeys(keys.decrypt(owner(IssuerEntry.INTERNAL), entry.key()))
                        .get(0));
    }

    static KeyPair accountKey(ClusterState state, CertificateKeys keys) throws IOException {
        return Pem.pair(keys.decrypt(
                owner(IssuerEntry.ACME),
                find(state, IssuerEntry.ACME).orElseThrow().key()));
    }

    /** Parses certificates from the cluster state. */
    static List<X509Certificate> certificates(String pem) throws IOException {
        try {
            return Trust.pemCertificates(pem);
        } catch (CertificateException e) {
            throw new IOException("a stored certificate is damaged", e);
        }
    }

    private static String owner(String issuer) {
        return Kind.ISSUERS.key(issuer);
    }
}
