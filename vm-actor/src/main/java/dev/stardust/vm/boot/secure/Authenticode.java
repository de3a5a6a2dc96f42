package dev.stardust.vm.boot.secure;

import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.bouncycastle.asn1.ASN1ObjectIdentifier;
import org.bouncycastle.asn1.ASN1Sequence;
import org.bouncycastle.asn1.nist.NISTObjectIdentifiers;
import org.bouncycastle.asn1.x509.DigestInfo;
import org.bouncycastle.cert.X509CertificateHolder;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.cms.CMSException;
import org.bouncycastle.cms.CMSSignedData;
import org.bouncycastle.cms.SignerInformation;
import org.bouncycastle.cms.jcajce.JcaSimpleSignerInfoVerifierBuilder;
import org.bouncycastle.operator.OperatorCreationException;

/** Verifies the Authenticode signatures of a kernel. {@link TrustStore} decides whether their signers are trusted. */
final class Authenticode {
    private static final String INDIRECT_DATA = "1.3.6.1.4.1.311.2.1.4";
    private static final String INVALID = "the kernel's signature is invalid";
    private static final Set<ASN1ObjectIdentifier> DIGESTS =
            Set.of(NISTObjectIdentifiers.id_sha256, NISTObjectIdentifiers.id_sha384, NISTObjectIdentifiers.id_sha512);

    /** Bounds the search for a certificate chain. */
    private static final int MAX_CERTIFICATES = 6;

    private Authenticode() {}

    /** The certificate of a valid signature, and all certificates that came with the signature. */
    record Signer(X509Certificate certificate, List<X509Certificate> chain) {}

    /** Returns the signers of all valid signatures, at least one. */
    static List<Signer> signers(SignedExecutable file) throws UntrustedException {
        List<Signer> signers = new ArrayList<>();
        UntrustedException failure = new UntrustedException(INVALID);
        for (byte[] signature : file.signatures()) {
            try {
                signers.add(verify(file, new CMSSignedData(signature)));
            } catch (UntrustedException e) {
                failure = e;
            } catch (CMSException
                    | GeneralSecurityException
                    | OperatorCreationException
                    | RuntimeException
                    | StackOverflowError e) {
                // The ASN.1 parser reports malformed input with many kinds of exceptions, and does not limit nesting.
                failure = new UntrustedException(INVALID, e);
            }
        }
        if (signers.isEmpty()) {
            throw failure;
        }
        return signers;
    }

    private static Signer verify(SignedExecutable file, CMSSignedData data)
            throws UntrustedException, CMSException, GeneralSecurityException, OperatorCreationException {
        if (!INDIRECT_DATA.equals(data.getSignedContentTypeOID())
                || !(data.getSignedContent().getContent() instanceof ASN1Sequence content)) {
            throw new UntrustedException(INVALID);
        }
        SignerInformation signature = data.getSignerInfos().iterator().next();
        DigestInfo signed = DigestInfo.getInstance(content.getObjectAt(1));
        ASN1ObjectIdentifier algorithm = signed.getAlgorithmId().getAlgorithm();
        if (!DIGESTS.contains(algorithm)
                || !DIGESTS.contains(signature.getDigestAlgorithmID().getAlgorithm())) {
            throw new UntrustedException("the kernel's signature does not use SHA-256, SHA-384 or SHA-512");
        }
        Signer signer = signer(data, signature);
        // Given only the key, the library ignores the certificate's dates, as firmware does.
        if (!signature.verify(new JcaSimpleSignerInfoVerifierBuilder()
                .build(signer.certificate().getPublicKey()))) {
            throw new UntrustedException(INVALID);
        }
        if (!MessageDigest.isEqual(signed.getDigest(), file.digest(MessageDigest.getInstance(algorithm.getId())))) {
            throw new UntrustedException("the kernel was altered after it was signed");
        }
        return signer;
    }

    private static Signer signer(CMSSignedData data, SignerInformation signature)
            throws UntrustedException, GeneralSecurityException {
        X509Certificate own = null;
        List<X509Certificate> chain = new ArrayList<>();
        for (X509CertificateHolder holder : data.getCertificates().getMatches(null)) {
            X509Certificate certificate = new JcaX509CertificateConverter().getCertificate(holder);
            chain.add(certificate);
            if (signature.getSID().match(holder)) {
                own = certificate;
            }
        }
        if (own == null || chain.size() > MAX_CERTIFICATES) {
            throw new UntrustedException(INVALID);
        }
        return new Signer(own, chain);
    }
}
