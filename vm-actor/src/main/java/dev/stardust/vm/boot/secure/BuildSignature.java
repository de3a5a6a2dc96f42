package dev.stardust.vm.boot.secure;

import dev.stardust.vm.state.SignedBuild;
import java.io.IOException;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.Key;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.util.Base64;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.openssl.PEMKeyPair;
import org.bouncycastle.openssl.PEMParser;
import org.bouncycastle.openssl.jcajce.JcaPEMKeyConverter;

/** Signs and verifies the list of a build's files. */
public final class BuildSignature {
    /** Keeps a signature that the same key made for another purpose from being accepted. */
    private static final String HEADER = "stardust-build 1\n";

    private BuildSignature() {}

    /**
     * Returns the signature in Base64.
     *
     * @param keyFile the content of a PEM file with an unencrypted RSA, EC or EdDSA private key
     */
    public static String sign(String files, String keyFile) throws GeneralSecurityException {
        PrivateKey key = privateKey(keyFile);
        Signature signature = algorithm(key);
        signature.initSign(key);
        signature.update((HEADER + files).getBytes(StandardCharsets.UTF_8));
        return Base64.getEncoder().encodeToString(signature.sign());
    }

    static boolean verifies(SignedBuild build, PublicKey key) {
        try {
            Signature signature = algorithm(key);
            signature.initVerify(key);
            signature.update((HEADER + build.files()).getBytes(StandardCharsets.UTF_8));
            return signature.verify(Base64.getDecoder().decode(build.signature()));
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            return false;
        }
    }

    private static Signature algorithm(Key key) throws GeneralSecurityException {
        return Signature.getInstance(
                switch (key.getAlgorithm()) {
                    case "RSA" -> "SHA256withRSA";
                    case "EC" -> "SHA256withECDSA";
                    default -> "EdDSA";
                });
    }

    private static PrivateKey privateKey(String file) throws GeneralSecurityException {
        try (PEMParser pem = new PEMParser(new StringReader(file))) {
            for (Object block = pem.readObject(); block != null; block = pem.readObject()) {
                if (block instanceof PEMKeyPair pair) {
                    return new JcaPEMKeyConverter().getPrivateKey(pair.getPrivateKeyInfo());
                } else if (block instanceof PrivateKeyInfo key) {
                    return new JcaPEMKeyConverter().getPrivateKey(key);
                }
            }
        } catch (IOException | RuntimeException e) {
            throw new GeneralSecurityException("the key is damaged or of an unsupported type", e);
        }
        throw new GeneralSecurityException("the file contains no unencrypted private key in PEM format");
    }
}
