package dev.stardust.vm.boot.secure;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.security.Trust;
import dev.stardust.cluster.text.EncodedText;
import dev.stardust.cluster.text.TextEncodingException;
import java.io.ByteArrayInputStream;
import java.security.cert.CertificateEncodingException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;

/** Reads and names X.509 certificates. */
public final class Certificates {
    private static final Pattern PEM = Pattern.compile("-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----([^-]*)-----END");
    private static final int MAX_NAME_LENGTH = 200;

    private Certificates() {}

    /** Returns the certificates in the DER or PEM file {@code name}; none if any is damaged. */
    public static List<X509Certificate> parse(String name, byte[] file) throws TextEncodingException {
        try {
            return Trust.isDer(file) ? List.of(ofDer(file)) : parse(EncodedText.decode(name, file));
        } catch (IllegalArgumentException e) {
            return List.of();
        }
    }

    /** Returns the certificates in PEM text; none if any is damaged. Text and keys around the blocks are ignored. */
    public static List<X509Certificate> parse(String pem) {
        try {
            return PEM.matcher(pem)
                    .results()
                    .map(block -> decode(block.group(1)))
                    .toList();
        } catch (IllegalArgumentException e) {
            return List.of();
        }
    }

    /** The inverse of {@link #encode}. Throws {@link IllegalArgumentException} for any other text. */
    public static X509Certificate decode(String base64) {
        return ofDer(Base64.getMimeDecoder().decode(base64));
    }

    private static X509Certificate ofDer(byte[] der) {
        try {
            return (X509Certificate)
                    CertificateFactory.getInstance("X.509").generateCertificate(new ByteArrayInputStream(der));
        } catch (CertificateException | StackOverflowError e) {
            throw new IllegalArgumentException("not an X.509 certificate", e);
        }
    }

    /** Returns the certificate's DER form in Base64. */
    public static String encode(X509Certificate certificate) {
        return Base64.getEncoder().encodeToString(der(certificate));
    }

    /** Returns the certificate as a PEM block that {@link #parse} reads. */
    public static String pem(X509Certificate certificate) {
        return "-----BEGIN CERTIFICATE-----\n" + encode(certificate) + "\n-----END CERTIFICATE-----\n";
    }

    /** Returns the SHA-256 fingerprint in hex. */
    public static String fingerprint(X509Certificate certificate) {
        return Sha256.of(der(certificate));
    }

    private static byte[] der(X509Certificate certificate) {
        try {
            return certificate.getEncoded();
        } catch (CertificateEncodingException e) {
            throw new IllegalArgumentException("the certificate has no DER form", e);
        }
    }

    /** Returns the subject in a form that is safe to print. */
    public static String subject(X509Certificate certificate) {
        String name = certificate.getSubjectX500Principal().toString().replaceAll("\\p{C}", "?");
        return name.substring(0, Math.min(name.length(), MAX_NAME_LENGTH));
    }
}
