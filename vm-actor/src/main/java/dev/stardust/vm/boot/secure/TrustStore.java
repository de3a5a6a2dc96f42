package dev.stardust.vm.boot.secure;

import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.SignedBuild;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.cert.CertPathBuilder;
import java.security.cert.CertStore;
import java.security.cert.CollectionCertStoreParameters;
import java.security.cert.PKIXBuilderParameters;
import java.security.cert.TrustAnchor;
import java.security.cert.X509CertSelector;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/** The certificates that a cluster trusts for Secure Boot. */
public record TrustStore(List<X509Certificate> certificates) {
    private static final String CODE_SIGNING = "1.3.6.1.5.5.7.3.3";

    public static TrustStore of(ClusterState state) {
        return new TrustStore(state.all(Kind.BOOT_CERTIFICATES).values().stream()
                .map(Certificates::decode)
                .toList());
    }

    /** Returns the trusted certificate whose key signed the list of files. */
    public Optional<X509Certificate> signerOf(SignedBuild build) {
        return certificates.stream()
                .filter(certificate -> BuildSignature.verifies(build, certificate.getPublicKey()))
                .findFirst();
    }

    /** Whether the signer's key is trusted, or a trusted authority has certified it for signing code. */
    boolean trusts(Authenticode.Signer signer) {
        return certificates.stream().anyMatch(trusted -> trusted.getPublicKey()
                        .equals(signer.certificate().getPublicKey()))
                || hasChain(signer);
    }

    private boolean hasChain(Authenticode.Signer signer) {
        Set<TrustAnchor> authorities = certificates.stream()
                .filter(certificate -> certificate.getBasicConstraints() >= 0)
                .map(certificate -> new TrustAnchor(certificate, null))
                .collect(Collectors.toSet());
        try {
            X509CertSelector target = new X509CertSelector();
            target.setCertificate(signer.certificate());
            target.setExtendedKeyUsage(Set.of(CODE_SIGNING));
            PKIXBuilderParameters search = new PKIXBuilderParameters(authorities, target);
            search.addCertStore(CertStore.getInstance("Collection", new CollectionCertStoreParameters(signer.chain())));
            search.setRevocationEnabled(false);
            // A VM must not lose its regions on the day on which a certificate expires.
            search.setDate(signer.certificate().getNotBefore());
            CertPathBuilder.getInstance("PKIX").build(search);
            return true;
        } catch (GeneralSecurityException | IOException e) {
            return false;
        }
    }
}
