package dev.stardust.cluster.security;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.spec.X509EncodedKeySpec;
import java.util.Base64;
import java.util.HexFormat;
import javax.crypto.KeyAgreement;

/**
 * Brings an authority to a node over a connection that others may listen to. The node makes an envelope and tells its {@link #offer};
 * what is sealed to that opens with this envelope alone: X25519 of two keys that are made for it, then AES-256-GCM. It proves nothing
 * of who has offered, or sealed.
 */
public final class KeyEnvelope {
    private static final String CURVE = "X25519";
    private static final byte KIND = 'K';

    private final KeyPair pair;

    /** A new one. */
    public KeyEnvelope() {
        try {
            pair = KeyPairGenerator.getInstance(CURVE).generateKeyPair();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JDK has no " + CURVE, e);
        }
    }

    /** Its public key. */
    public String offer() {
        return Base64.getEncoder().encodeToString(pair.getPublic().getEncoded());
    }

    /** The authority with its key, for the envelope that made this offer. */
    public static String seal(Authority authority, String offer) throws IOException {
        KeyEnvelope own = new KeyEnvelope();
        byte[] plain = authority.secretText().getBytes(StandardCharsets.US_ASCII);
        byte[] sealed = new byte[plain.length + FrameSeal.EXTRA_BYTES];
        own.sharedWith(offer, own.offer() + offer).seal(KIND, 0, plain, plain.length, sealed);
        return own.offer() + " " + Base64.getEncoder().encodeToString(sealed);
    }

    /** Reads what {@link #seal} made for this one. */
    public Authority open(String text) throws IOException {
        String[] parts = text.split(" ", -1);
        byte[] sealed = decoded(parts[parts.length - 1]);
        byte[] plain = new byte[Math.max(0, sealed.length - FrameSeal.EXTRA_BYTES)];
        if (parts.length != 2
                || !sharedWith(parts[0], parts[0] + offer()).open(KIND, 0, sealed, sealed.length, plain)) {
            throw new IOException("it was sealed for another, or changed on its way");
        }
        return Authority.parse(new String(plain, StandardCharsets.US_ASCII));
    }

    /** @param both the offers of who seals and of who opens, which the key is bound to */
    private FrameSeal sharedWith(String other, String both) throws IOException {
        try {
            KeyAgreement agreement = KeyAgreement.getInstance(CURVE);
            agreement.init(pair.getPrivate());
            agreement.doPhase(
                    KeyFactory.getInstance(CURVE).generatePublic(new X509EncodedKeySpec(decoded(other))), true);
            return new FrameSeal(HexFormat.of()
                    .formatHex(FrameSeal.hmac(both.getBytes(StandardCharsets.US_ASCII), agreement.generateSecret())));
        } catch (GeneralSecurityException e) {
            throw new IOException("the other end's key is none of " + CURVE, e);
        }
    }

    private static byte[] decoded(String text) throws IOException {
        try {
            return Base64.getDecoder().decode(text);
        } catch (IllegalArgumentException e) {
            throw new IOException("it is no Base64", e);
        }
    }
}
