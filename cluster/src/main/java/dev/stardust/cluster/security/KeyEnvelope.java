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
 * Encrypts a secret key, so that it can cross a connection that others may read. The recipient creates an
 * envelope and sends its public key, the {@link #offer}; only that envelope can decrypt the response. It uses ephemeral
 * X25519 keys and AES-256-GCM, and authenticates neither side.
 */
public final class KeyEnvelope {
    private static final String CURVE = "X25519";
    private static final byte CA_KEY = 'K';
    private static final byte DATA_KEY = 'D';

    private final KeyPair pair;

    /** Creates an envelope with a new key pair. */
    public KeyEnvelope() {
        try {
            pair = KeyPairGenerator.getInstance(CURVE).generateKeyPair();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JDK does not support " + CURVE, e);
        }
    }

    /** Returns the envelope's public key. */
    public String offer() {
        return Base64.getEncoder().encodeToString(pair.getPublic().getEncoded());
    }

    /** Encrypts the CA certificate and key for the envelope that made this offer. */
    public static String seal(Authority authority, String offer) throws IOException {
        return encrypt(CA_KEY, authority.secretText().getBytes(StandardCharsets.US_ASCII), offer);
    }

    /** Encrypts a key of stored data for the envelope that made this offer. */
    public static String sealKey(byte[] key, String offer) throws IOException {
        return encrypt(DATA_KEY, key, offer);
    }

    private static String encrypt(byte kind, byte[] plain, String offer) throws IOException {
        KeyEnvelope own = new KeyEnvelope();
        byte[] sealed = new byte[plain.length + FrameSeal.EXTRA_BYTES];
        own.sharedWith(offer, own.offer() + offer).seal(kind, 0, plain, plain.length, sealed);
        return own.offer() + " " + Base64.getEncoder().encodeToString(sealed);
    }

    /** Decrypts the result of {@link #seal}. */
    public Authority open(String text) throws IOException {
        return Authority.parse(new String(decrypt(CA_KEY, "the CA key", text), StandardCharsets.US_ASCII));
    }

    /** Decrypts the result of {@link #sealKey}. */
    public byte[] openKey(String text) throws IOException {
        return decrypt(DATA_KEY, "the key", text);
    }

    private byte[] decrypt(byte kind, String what, String text) throws IOException {
        String[] parts = text.split(" ", -1);
        byte[] sealed = decoded(parts[parts.length - 1]);
        byte[] plain = new byte[Math.max(0, sealed.length - FrameSeal.EXTRA_BYTES)];
        if (parts.length != 2
                || !sharedWith(parts[0], parts[0] + offer()).open(kind, 0, sealed, sealed.length, plain)) {
            throw new IOException(
                    "cannot decrypt " + what + ": it was encrypted for another node, or altered in transit");
        }
        return plain;
    }

    /** @param both the public keys of the sender and the recipient, to which the derived key is bound */
    private FrameSeal sharedWith(String other, String both) throws IOException {
        try {
            KeyAgreement agreement = KeyAgreement.getInstance(CURVE);
            agreement.init(pair.getPrivate());
            agreement.doPhase(
                    KeyFactory.getInstance(CURVE).generatePublic(new X509EncodedKeySpec(decoded(other))), true);
            return new FrameSeal(HexFormat.of()
                    .formatHex(FrameSeal.hmac(both.getBytes(StandardCharsets.US_ASCII), agreement.generateSecret())));
        } catch (GeneralSecurityException e) {
            throw new IOException("the other node's key is not a valid " + CURVE + " key", e);
        }
    }

    private static byte[] decoded(String text) throws IOException {
        try {
            return Base64.getDecoder().decode(text);
        } catch (IllegalArgumentException e) {
            throw new IOException("the key data is not valid Base64", e);
        }
    }
}
