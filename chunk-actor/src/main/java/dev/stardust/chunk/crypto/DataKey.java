package dev.stardust.chunk.crypto;

import dev.stardust.cluster.security.cipher.AesGcm;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * A 256-bit key that encrypts stored data with AES-GCM, or from which other keys are derived. Nonces are random, so
 * each file or object needs a derived key of its own. Direct buffers are fastest. Thread safe.
 */
public final class DataKey {
    public static final int BYTES = 32;

    /** The number of bytes that {@link #encrypt} adds. */
    public static final int OVERHEAD_BYTES = AesGcm.NONCE_BYTES + AesGcm.TAG_BYTES;

    private static final SecureRandom RANDOM = new SecureRandom();
    private static final ThreadLocal<AesGcm> GCM = ThreadLocal.withInitial(AesGcm::new);

    private final SecretKeySpec secret;

    public DataKey(byte[] secret) {
        if (secret.length != BYTES) {
            throw new IllegalArgumentException("a data key has " + BYTES + " bytes, not " + secret.length);
        }
        this.secret = new SecretKeySpec(secret, "AES");
    }

    public static DataKey generate() {
        byte[] secret = new byte[BYTES];
        RANDOM.nextBytes(secret);
        return new DataKey(secret);
    }

    /** Returns the secret. */
    public byte[] encoded() {
        return secret.getEncoded();
    }

    /** Returns a number that identifies the key and is not secret. */
    public long id() {
        return ByteBuffer.wrap(derive("id").encoded()).getLong();
    }

    /** Returns an independent key: the HMAC-SHA256 of the purpose. */
    public DataKey derive(String purpose) {
        try {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(secret);
            return new DataKey(mac.doFinal(purpose.getBytes(StandardCharsets.UTF_8)));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Writes a nonce, the encrypted remaining bytes of {@code plain} and a tag to {@code out}, advancing both. */
    public void encrypt(ByteBuffer plain, ByteBuffer out) {
        byte[] nonce = new byte[AesGcm.NONCE_BYTES];
        RANDOM.nextBytes(nonce);
        GCM.get().encrypt(new AesGcm.Parameters(encoded(), nonce), plain, out.put(nonce));
    }

    /** Reverses {@link #encrypt}. Returns false if the bytes were modified or belong to another key. */
    public boolean decrypt(ByteBuffer encrypted, ByteBuffer out) {
        if (encrypted.remaining() < OVERHEAD_BYTES) {
            return false;
        }
        byte[] nonce = new byte[AesGcm.NONCE_BYTES];
        encrypted.get(nonce);
        return GCM.get().decrypt(new AesGcm.Parameters(encoded(), nonce), encrypted, out);
    }

    /** Returns whether the host has libgcrypt. Without it, encryption is fast only in a JVM with the C2 compiler. */
    public static boolean hasNativeCiphers() {
        return AesGcm.loadLibrary();
    }
}
