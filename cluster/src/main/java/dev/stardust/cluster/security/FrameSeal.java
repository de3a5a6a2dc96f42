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
 * Seals the payloads of one stream, or opens them, by AES-256-GCM: a counter of 8 bytes, the ciphertext, a tag of 16. A frame's kind and
 * number are part of what is proven, so none can be replayed. For one thread at a time.
 */
public final class FrameSeal {
    /** By how much a payload grows. */
    public static final int EXTRA_BYTES = 24;

    private static final int KEY_BYTES = 32;
    private static final int TAG_BITS = 128;
    private static final int NONCE_BYTES = 12;

    /** A key is used for two to the power of so many frames. */
    private static final int KEY_SHIFT = 18;

    private static final String HMAC = "HmacSHA256";

    private final byte[] secret;
    private final Cipher cipher;
    private SecretKeySpec key;
    private long keyNumber = -1;
    private long counter;

    /** One with a secret of {@link #newSecret}. */
    public FrameSeal(String secret) {
        this.secret = HexFormat.of().parseHex(secret);
        try {
            cipher = Cipher.getInstance("AES/GCM/NoPadding");
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** For one stream alone. */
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

    /** Seals the first bytes of one array into another. */
    public void seal(byte kind, long sequence, byte[] plain, int length, byte[] sealed) {
        try {
            ByteBuffer.wrap(sealed).putLong(counter);
            begin(Cipher.ENCRYPT_MODE, counter++, kind, sequence);
            cipher.doFinal(plain, 0, length, sealed, Long.BYTES);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** The other way; false if that is not what the sender sealed under this kind and number. */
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
