package dev.stardust.vm.state;

/**
 * The leader's progress with the issued certificate of a host name, under the cluster state key {@code renewals/NAME}. A new
 * leader continues from it.
 *
 * @param order the open ACME order, or null
 * @param failure the last failure since a certificate was issued, or null
 * @param advice the CA's renewal information for the present certificate, or null
 * @param issuedMs when the leader stored the present certificate; 0 if a renewal may follow at once
 */
public record RenewalEntry(Order order, Failure failure, Advice advice, long issuedMs) {
    public static final RenewalEntry NONE = new RenewalEntry(null, null, null, 0);

    /**
     * An order at an ACME server.
     *
     * @param issuer the URL of the server's directory
     * @param key the future certificate's key, encrypted by {@link CertificateKeys}
     */
    public record Order(String issuer, String url, String key, long createdMs) {}

    /**
     * A failed attempt to get a certificate.
     *
     * @param issuer as in {@link CertificateEntry}. Another issuer need not wait for the retry
     * @param count the number of failures in a row
     * @param rateLimited whether the CA has demanded the time of the retry
     */
    public record Failure(String issuer, String message, int count, long retryMs, boolean rateLimited) {}

    /**
     * What the CA suggests for a certificate.
     *
     * @param renewMs when to renew it; 0 if the CA has suggested nothing
     * @param refreshMs when to ask the CA again
     */
    public record Advice(long renewMs, long refreshMs) {}

    public RenewalEntry withOrder(Order next) {
        return new RenewalEntry(next, failure, advice, issuedMs);
    }

    public RenewalEntry withFailure(Failure next) {
        return new RenewalEntry(order, next, advice, issuedMs);
    }

    public RenewalEntry withAdvice(Advice next) {
        return new RenewalEntry(order, failure, next, issuedMs);
    }
}
