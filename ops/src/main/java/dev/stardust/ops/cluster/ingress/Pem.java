package dev.stardust.ops.cluster.ingress;

import java.io.IOException;
import java.io.StringReader;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.cert.CertificateEncodingException;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.asn1.x509.SubjectPublicKeyInfo;
import org.bouncycastle.openssl.PEMKeyPair;
import org.bouncycastle.openssl.PEMParser;
import org.bouncycastle.openssl.jcajce.JcaPEMKeyConverter;
import org.bouncycastle.util.io.pem.PemObject;
import org.bouncycastle.util.io.pem.PemWriter;

/** Reads and writes keys and certificates as PEM. No error quotes a key. */
final class Pem {
    private static final Pattern PRIVATE_KEY =
            Pattern.compile("-----BEGIN ([A-Z0-9 ]{0,20})PRIVATE KEY-----([^-]*)(-----END \\1PRIVATE KEY-----)?");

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
        StringWriter text = new StringWriter();
        try (PemWriter writer = new PemWriter(text)) {
            writer.writeObject(new PemObject(label, der));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return text.toString();
    }

    /** Reads the result of {@link #of(KeyPair)}. */
    static KeyPair pair(String text) throws IOException {
        try (PEMParser blocks = new PEMParser(new StringReader(text))) {
            if (blocks.readObject() instanceof PrivateKeyInfo secret
                    && blocks.readObject() instanceof SubjectPublicKeyInfo open) {
                return new JcaPEMKeyConverter().getKeyPair(new PEMKeyPair(open, secret));
            }
            throw new IOException("a stored key pair is damaged");
        }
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
                keys.add(privateKey(block.group(1) + "PRIVATE KEY", block.group(2)));
            } catch (IOException | RuntimeException e) {
                throw new IOException(
                        "the key is damaged, or of an unsupported type. Check it with 'openssl pkey -noout -in KEY'");
            }
        }
        return keys;
    }

    /** The parser needs the markers on lines of their own, which text from a form or a YAML file may lack. */
    private static PrivateKey privateKey(String label, String base64) throws IOException {
        String text = "-----BEGIN " + label + "-----\n" + base64 + "\n-----END " + label + "-----\n";
        try (PEMParser parser = new PEMParser(new StringReader(text))) {
            Object key = parser.readObject();
            return new JcaPEMKeyConverter()
                    .getPrivateKey(key instanceof PEMKeyPair pair ? pair.getPrivateKeyInfo() : (PrivateKeyInfo) key);
        }
    }
}
