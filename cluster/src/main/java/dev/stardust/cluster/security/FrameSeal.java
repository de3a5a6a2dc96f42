package dev.stardust.cluster.security;

import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.HexFormat;
import javax.crypto.Cipher;
import javax.crypto.Mac;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Encrypts or decrypts the frame payloads of one stream with AES-256-GCM. The output is an 8-byte counter, the
 * ciphertext and a 16-byte tag. The frame's kind and sequence number are authenticated, which prevents replays. Not
 * thread-safe.
 */
public final class FrameSeal {
    /** The number of bytes that encryption adds to a payload. */
    public static final int EXTRA_BYTES = 24;

    private static final int KEY_BYTES = 32;
    private static final int TAG_BITS = 128;
    private static final int NONCE_BYTES = 12;

    /** The key changes after 2^KEY_SHIFT frames. */
    private static final int KEY_SHIFT = 18;

    private static final String HMAC = "HmacSHA256";

    private final byte[] secret;
    private final Cipher cipher;
    private SecretKeySpec key;
    private long keyNumber = -1;
    private long counter;

    /** Creates a cipher with a secret from {@link #newSecret}. */
    public FrameSeal(String secret) {
        this.secret = HexFormat.of().parseHex(secret);
        try {
            cipher = Cipher.getInstance("AES/GCM/NoPadding");
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Returns a new secret, which must be used for only one stream. */
    public static String newSecret(SecureRandom random) {
        byte[] secret = new byte[KEY_BYTES];
        random.nextBytes(secret);
        return HexFormat.of().formatHex(secret);
    }

    static byte[] hmac(byte[] key, byte[] text) {
        try {
            Mac mac = Mac.getInstance(HMAC);
            mac.init(new SecretKeySpec(key, HMAC));
            return mac.doFinal(text);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Encrypts the first {@code length} bytes of {@code plain} into {@code sealed}. */
    public void seal(byte kind, long sequence, byte[] plain, int length, byte[] sealed) {
        try {
            ByteBuffer.wrap(sealed).putLong(counter);
            begin(Cipher.ENCRYPT_MODE, counter++, kind, sequence);
            cipher.doFinal(plain, 0, length, sealed, Long.BYTES);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Decrypts a payload. Returns false if it is not authentic for this kind and sequence number. */
    public boolean open(byte kind, long sequence, byte[] sealed, int length, byte[] plain) {
        if (length < EXTRA_BYTES) {
            return false;
        }
        try {
            begin(Cipher.DECRYPT_MODE, ByteBuffer.wrap(sealed).getLong(), kind, sequence);
            cipher.doFinal(sealed, Long.BYTES, length - Long.BYTES, plain, 0);
            return true;
        } catch (GeneralSecurityException e) {
            return false;
        }
    }

    private void begin(int mode, long number, byte kind, long sequence) throws GeneralSecurityException {
        if (number >>> KEY_SHIFT != keyNumber) {
            keyNumber = number >>> KEY_SHIFT;
            key = new SecretKeySpec(
                    hmac(
                            secret,
                            ByteBuffer.allocate(Long.BYTES).putLong(keyNumber).array()),
                    "AES");
        }
        cipher.init(
                mode,
                key,
                new GCMParameterSpec(
                        TAG_BITS,
                        ByteBuffer.allocate(NONCE_BYTES).putLong(number).array()));
        cipher.updateAAD(
                ByteBuffer.allocate(1 + Long.BYTES).put(kind).putLong(sequence).array());
    }
}
