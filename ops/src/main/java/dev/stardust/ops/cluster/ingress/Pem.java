package dev.stardust.ops.cluster.ingress;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.cert.CertificateEncodingException;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.bouncycastle.asn1.DERNull;
import org.bouncycastle.asn1.pkcs.PKCSObjectIdentifiers;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.asn1.pkcs.RSAPrivateKey;
import org.bouncycastle.asn1.sec.ECPrivateKey;
import org.bouncycastle.asn1.x509.AlgorithmIdentifier;
import org.bouncycastle.asn1.x509.SubjectPublicKeyInfo;
import org.bouncycastle.asn1.x9.X9ObjectIdentifiers;
import org.bouncycastle.openssl.jcajce.JcaPEMKeyConverter;

/** Reads and writes keys and certificates as PEM. No error quotes a key. */
final class Pem {
    private static final int LINE = 64;
    private static final Pattern PRIVATE_KEY =
            Pattern.compile("-----BEGIN ([A-Z0-9 ]{0,20})PRIVATE KEY-----([^-]*)(-----END \\1PRIVATE KEY-----)?");
    private static final Pattern PUBLIC_KEY = Pattern.compile("-----BEGIN PUBLIC KEY-----([^-]*)-");

    private Pem() {}

    static KeyPair newPair() {
        try {
            KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
            generator.initialize(new ECGenParameterSpec("secp256r1"));
            return generator.generateKeyPair();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    static String of(PrivateKey key) {
        return block("PRIVATE KEY", key.getEncoded());
    }

    static String of(KeyPair pair) {
        return of(pair.getPrivate()) + block("PUBLIC KEY", pair.getPublic().getEncoded());
    }

    static String of(List<X509Certificate> certificates) {
        StringBuilder text = new StringBuilder();
        try {
            for (X509Certificate certificate : certificates) {
                text.append(block("CERTIFICATE", certificate.getEncoded()));
            }
        } catch (CertificateEncodingException e) {
            throw new IllegalStateException(e);
        }
        return text.toString();
    }

    private static String block(String label, byte[] der) {
        return "-----BEGIN " + label + "-----\n"
                + Base64.getMimeEncoder(LINE, new byte[] {'\n'}).encodeToString(der) + "\n-----END " + label
                + "-----\n";
    }

    /** Reads the result of {@link #of(KeyPair)}. */
    static KeyPair pair(String text) throws IOException {
        Matcher block = PUBLIC_KEY.matcher(text);
        if (!block.find()) {
            throw new IOException("a stored key pair lacks its public key");
        }
        return new KeyPair(
                new JcaPEMKeyConverter().getPublicKey(SubjectPublicKeyInfo.getInstance(decode(block.group(1)))),
                privateKeys(text).get(0));
    }

    /** Returns the keys in PKCS#8, PKCS#1 or SEC1 format, and ignores all other text. */
    static List<PrivateKey> privateKeys(String text) throws IOException {
        List<PrivateKey> keys = new ArrayList<>();
        for (Matcher block = PRIVATE_KEY.matcher(text); block.find(); ) {
            String kind = block.group(1).strip();
            if (kind.equals("ENCRYPTED") || block.group(2).strip().equals("Proc")) { // The header Proc-Type
                throw new IOException(
                        "the key is protected by a passphrase. Decrypt it with 'openssl pkey -in KEY -out plain.key'");
            }
            if (!List.of("", "RSA", "EC").contains(kind)) {
                throw new IOException("the key is in " + kind + " format. Use the RSA or ECDSA key of the certificate");
            }
            if (block.group(3) == null) {
                throw new IOException("the key is cut off or damaged. Copy it again, with its END line");
            }
            try {
                keys.add(new JcaPEMKeyConverter().getPrivateKey(asPkcs8(kind, decode(block.group(2)))));
            } catch (IOException | RuntimeException e) {
                throw new IOException(
                        "the key is damaged, or of an unsupported type. Check it with 'openssl pkey -noout -in KEY'");
            }
        }
        return keys;
    }

    private static PrivateKeyInfo asPkcs8(String kind, byte[] der) throws IOException {
        return switch (kind) {
            case "RSA" ->
                new PrivateKeyInfo(
                        new AlgorithmIdentifier(PKCSObjectIdentifiers.rsaEncryption, DERNull.INSTANCE),
                        RSAPrivateKey.getInstance(der));
            case "EC" -> {
                ECPrivateKey key = ECPrivateKey.getInstance(der);
                yield new PrivateKeyInfo(
                        new AlgorithmIdentifier(X9ObjectIdentifiers.id_ecPublicKey, key.getParametersObject()), key);
            }
            default -> PrivateKeyInfo.getInstance(der);
        };
    }

    private static byte[] decode(String base64) {
        return Base64.getMimeDecoder().decode(base64);
    }
}
