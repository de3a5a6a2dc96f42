package dev.stardust.ops.resource;

/** The API operations of Secure Boot. */
public final class SecureBoot {
    public static final Operation<Void, TrustEntry[]> LIST = Operation.get(
                    "/secure-boot/trusted",
                    TrustEntry[].class,
                    "List the trusted certificates and the signed Stardust builds.")
            .forViewers();
    public static final Operation<NewCertificate, TrustEntry> TRUST = Operation.post(
            "/secure-boot/certificates",
            NewCertificate.class,
            TrustEntry.class,
            "Trust a certificate to sign kernels and Stardust builds.");
    public static final Operation<NewBuild, TrustEntry> ADD_BUILD = Operation.post(
            "/secure-boot/builds",
            NewBuild.class,
            TrustEntry.class,
            "Add the signed list of a Stardust build's files.");
    public static final Operation<Void, Named> UNTRUST = Operation.delete(
            "/secure-boot/trusted/{id}", Named.class, "Remove a trusted certificate or a signed build.");
    public static final Operation<Void, Named> APPROVE = Operation.post(
            "/vms/{vm}/approve",
            Void.class,
            Named.class,
            "Approve a VM's current initrd and kernel command line for Secure Boot.");

    private SecureBoot() {}

    /**
     * A trusted certificate or a signed build.
     *
     * @param name the SHA-256 of the certificate or of the build's list of files
     * @param type {@code certificate} or {@code build}
     * @param subject the certificate's subject or the build's signer; missing if that signer is no longer trusted
     * @param added when the build was added; missing for a certificate
     */
    public record TrustEntry(String name, @OneOf({"certificate", "build"}) String type, String subject, String added) {}

    /** A request to trust one X.509 certificate, given as PEM. */
    public record NewCertificate(@Needed String certificate) {}

    /** A build's list of files, and its signature in Base64. */
    public record NewBuild(@Needed String files, @Needed String signature) {}
}
