package dev.stardust.ops.resource;

import java.util.List;

/** The API operations for the ingress, which serves HTTPS by host name on every host. No operation returns a key. */
public final class Ingress {
    /** The default ACME directory. */
    public static final String LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory";

    public static final Operation<Void, Status> STATUS = Operation.get(
                    "/ingress", Status.class, "Return the ingress's settings, routes and problems.")
            .forViewers();
    public static final Operation<Settings, Status> ENABLE = Operation.post(
                    "/ingress", Settings.class, Status.class, "Enable the ingress, or replace all its settings.")
            .withoutGcHold();
    public static final Operation<Void, Status> DISABLE = Operation.delete(
                    "/ingress", Status.class, "Disable the ingress. The routes and the private CA remain.")
            .withoutGcHold();
    public static final Operation<Void, PrivateAuthority> AUTHORITY = Operation.get(
                    "/ingress/authority", PrivateAuthority.class, "Return the certificate of the ingress's private CA.")
            .forViewers();
    public static final Operation<Void, Certificate[]> CERTIFICATES = Operation.get(
                    "/ingress/certificates", Certificate[].class, "List the ingress's certificates.")
            .forViewers();
    public static final Operation<Upload, Added> ADD_CERTIFICATE = Operation.post(
                    "/ingress/certificates",
                    Upload.class,
                    Added.class,
                    "Add a certificate with its key. It replaces the uploads whose names it all has.")
            .withoutGcHold();
    public static final Operation<Void, Named> RENEW_CERTIFICATE = Operation.post(
                    "/ingress/certificates/{certificate}/renew",
                    Void.class,
                    Named.class,
                    "Make the leader get a new certificate for a host name now.")
            .withoutGcHold();
    public static final Operation<Void, Named> REMOVE_CERTIFICATE = Operation.delete(
                    "/ingress/certificates/{certificate}",
                    Named.class,
                    "Remove an uploaded certificate, or an issued one that no route uses.")
            .withoutGcHold();

    private Ingress() {}

    /**
     * The settings of the ingress.
     *
     * @param email the contact address of the ACME account
     * @param agreeTerms whether the caller agrees to the ACME server's terms of service
     * @param acme the URL of the ACME directory; by default, Let's Encrypt
     * @param acmeCa the CA certificates that verify the ACME server, as PEM
     * @param internal whether the private CA issues all certificates, instead of an ACME server
     * @param previews the domain below which clones get their names
     * @param trustedProxies the IPv4 addresses or ranges whose forwarding headers are kept
     */
    public record Settings(
            String email,
            boolean agreeTerms,
            String acme,
            String acmeCa,
            boolean internal,
            String previews,
            List<String> trustedProxies) {}

    /**
     * The state of the ingress.
     *
     * @param acme the URL of the ACME directory; missing if the private CA issues all certificates
     */
    public record Status(
            boolean enabled,
            String acme,
            String email,
            String previews,
            @Needed List<String> trustedProxies,
            @Needed List<Route> routes,
            @Needed List<Problem> problems) {}

    /**
     * A host name with a path prefix.
     *
     * @param service the replica group that gets the requests, with the guest's port; empty while it has no VM
     * @param certificate the source of the certificate that is served; pending if the name has none yet
     * @param expires that certificate's expiry, in ISO 8601 format
     * @param problem what is wrong with the name's certificate, or missing
     */
    public record Route(
            @Needed String name,
            @Needed String path,
            @Needed String deployment,
            @Needed String service,
            @Needed @OneOf({"acme", "internal", "uploaded", "pending"}) String certificate,
            String expires,
            String problem) {}

    /**
     * Something that fails or will soon expire.
     *
     * @param deployment the deployment whose name has the problem; missing if it concerns a host or the whole ingress
     * @param fix a command that repairs it, or shows more
     */
    public record Problem(String deployment, @Needed String message, @Needed String fix) {}

    /**
     * A stored certificate.
     *
     * @param name its id, which is the host name if it was issued
     * @param expires in ISO 8601 format
     * @param renews when its renewal starts; missing if it is uploaded or unused
     * @param usedBy the routes' host names for which it is served
     */
    public record Certificate(
            @Needed String name,
            @Needed @OneOf({"acme", "internal", "uploaded"}) String source,
            @Needed List<String> hosts,
            @Needed String serial,
            @Needed String expires,
            String renews,
            @Needed List<String> usedBy) {}

    /**
     * A certificate to add.
     *
     * @param chain the certificate and its intermediates, as PEM
     * @param key the unencrypted private key, as PEM; may be missing if {@code chain} includes it
     */
    public record Upload(@Needed String chain, String key) {
        /** Omits the key. */
        @Override
        public String toString() {
            return "a certificate with its key";
        }
    }

    /** An added certificate, with the ids of the uploads that it has replaced. */
    public record Added(
            @Needed Certificate certificate, @Needed List<String> replaced, @Needed List<String> warnings) {}

    /** The certificate that clients must trust for previews and with {@code internal}, as PEM. */
    public record PrivateAuthority(@Needed String certificate) {}
}
