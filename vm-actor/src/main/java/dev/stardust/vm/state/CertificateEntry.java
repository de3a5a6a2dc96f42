package dev.stardust.vm.state;

import java.util.List;

/**
 * A certificate that the ingress serves, under the cluster state key {@code certificates/ID}. A renewal keeps the id, which
 * has only lower-case letters, digits, dots, hyphens and underscores.
 *
 * @param names its DNS names, which may start with {@code *.}
 * @param chain the certificate and its intermediates, as PEM
 * @param key the private key as PEM, encrypted with the cluster key
 * @param serial its serial number, in lower-case hex
 */
public record CertificateEntry(
        Source source, List<String> names, String chain, String key, String serial, long notBeforeMs, long notAfterMs) {
    /** Where a certificate comes from. */
    public enum Source {
        ACME,
        INTERNAL,
        UPLOADED
    }

    public CertificateEntry {
        names = List.copyOf(names);
    }
}
