package dev.stardust.cluster.security;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.spec.PKCS8EncodedKeySpec;
import java.security.spec.X509EncodedKeySpec;

/** The key pair that identifies one host to the others. */
public record HostKey(KeyPair pair) {
    private static final String PUBLIC = "PUBLIC KEY";

    public static HostKey create() {
        try {
            return new HostKey(Authority.pair());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("every JDK has P-256", e);
        }
    }

    /** Reads {@link #secretText}. */
    public static HostKey parse(String text) throws IOException {
        try {
            KeyFactory keys = KeyFactory.getInstance("EC");
            return new HostKey(new KeyPair(
                    keys.generatePublic(new X509EncodedKeySpec(Authority.part(PUBLIC, text))),
                    keys.generatePrivate(new PKCS8EncodedKeySpec(Authority.part(Authority.KEY, text)))));
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new IOException("not a valid host key: " + e.getMessage(), e);
        }
    }

    /** Returns both keys as PEM. */
    public String secretText() {
        return Authority.pem(PUBLIC, pair.getPublic().getEncoded())
                + Authority.pem(Authority.KEY, pair.getPrivate().getEncoded());
    }

    public String fingerprint() {
        return Trust.fingerprint(pair.getPublic());
    }
}
