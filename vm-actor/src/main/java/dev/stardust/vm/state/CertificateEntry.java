package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A certificate that the ingress serves, under the cluster state key {@code certificates/ID}. A renewal keeps the id, which
 * has only lower-case letters, digits, dots, hyphens and underscores. An issued certificate has one name, which is its id.
 * The id of an uploaded one starts with {@link #UPLOADED_PREFIX}.
 *
 * @param names its DNS names, which may start with {@code *.}
 * @param chain the certificate and its intermediates, as PEM
 * @param key the private key as PEM, encrypted by {@link CertificateKeys}
 * @param serial its serial number, in lower-case hex
 * @param issuer the URL of the ACME server's directory, or the private CA's fingerprint; null for an upload
 * @param expired whether the leader has found an upload to be expired. All hosts then switch together, without a clock
 */
public record CertificateEntry(
        Source source,
        List<String> names,
        String chain,
        String key,
        String serial,
        long notBeforeMs,
        long notAfterMs,
        String issuer,
        @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean expired) {
    /** No host name has an underscore. */
    public static final String UPLOADED_PREFIX = "own_";

    /** Where a certificate comes from. */
    public enum Source {
        ACME,
        INTERNAL,
        UPLOADED
    }

    public CertificateEntry {
        names = List.copyOf(names);
    }

    public CertificateEntry(
            Source source,
            List<String> names,
            String chain,
            String key,
            String serial,
            long notBeforeMs,
            long notAfterMs,
            String issuer) {
        this(source, names, chain, key, serial, notBeforeMs, notAfterMs, issuer, false);
    }

    public CertificateEntry asExpired() {
        return new CertificateEntry(source, names, chain, key, serial, notBeforeMs, notAfterMs, issuer, true);
    }

    /** Returns whether the certificate is valid for a host name. A wildcard stands for one label. */
    public boolean covers(String host) {
        return names.contains(host) || names.contains("*" + host.substring(Math.max(0, host.indexOf('.'))));
    }

    /** Returns the id of the certificate to serve for a host name: a valid upload, the issued one, or an expired upload. */
    public static Optional<String> idFor(ClusterState state, String host) {
        Map<String, CertificateEntry> all = state.all(Kind.CERTIFICATES);
        Optional<String> upload = uploadFor(state, host);
        return upload.filter(id -> !all.get(id).expired())
                .or(() -> Optional.of(host).filter(all::containsKey))
                .or(() -> upload);
    }

    /** Returns the id of the upload for a host name that expires last. */
    public static Optional<String> uploadFor(ClusterState state, String host) {
        Map<String, CertificateEntry> all = state.all(Kind.CERTIFICATES);
        return state.namesUnder(Kind.CERTIFICATES, UPLOADED_PREFIX).stream()
                .filter(id -> all.get(id).covers(host))
                .max(Comparator.comparingLong(id -> all.get(id).notAfterMs()));
    }
}
