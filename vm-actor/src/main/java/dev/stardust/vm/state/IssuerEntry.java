package dev.stardust.vm.state;

/**
 * The key with which the ingress obtains certificates, under the cluster state key {@code issuers/acme} or
 * {@code issuers/internal}. It outlasts {@code ingress disable}, so clients keep trusting the private CA.
 *
 * @param key the key of the ACME account or of the private CA, encrypted by {@link CertificateKeys}
 * @param certificate the private CA's certificate as PEM; null for the account
 * @param fingerprint the account key's thumbprint, or the fingerprint of the CA's key
 */
public record IssuerEntry(String key, String certificate, String fingerprint) {
    public static final String ACME = "acme";
    public static final String INTERNAL = "internal";
}
