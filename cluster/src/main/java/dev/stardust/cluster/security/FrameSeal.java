package dev.stardust.cluster.security;

import dev.stardust.cluster.security.cipher.AesGcm;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.HexFormat;
import javax.crypto.Mac;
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

    /** The key changes after 2^KEY_SHIFT frames. */
    private static final int KEY_SHIFT = 18;

    private static final String HMAC = "HmacSHA256";

    private final byte[] secret;
    private final AesGcm cipher = new AesGcm();
    private byte[] key;
    private long keyNumber;
    private long counter;

    /** Creates a cipher with a secret from {@link #newSecret}. */
    public FrameSeal(String secret) {
        this.secret = HexFormat.of().parseHex(secret);
        // The first HMAC in a JVM is slow. During a transfer, the sender would take that delay for a slow link.
        selectKey(0);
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
        seal(kind, sequence, ByteBuffer.wrap(plain, 0, length), ByteBuffer.wrap(sealed));
    }

    /** Encrypts the remaining bytes of {@code plain}, in place if they start 8 bytes into {@code sealed}. */
    public void seal(byte kind, long sequence, ByteBuffer plain, ByteBuffer sealed) {
        sealed.putLong(counter);
        cipher.encrypt(parameters(counter++, kind, sequence), plain, sealed);
    }

    /** Decrypts a payload. Returns false if it is not authentic for this kind and sequence number. */
    public boolean open(byte kind, long sequence, byte[] sealed, int length, byte[] plain) {
        return length >= EXTRA_BYTES
                && open(kind, sequence, ByteBuffer.wrap(sealed, 0, length), ByteBuffer.wrap(plain));
    }

    /** Decrypts the remaining bytes of {@code sealed}. Returns false if they are not authentic or do not fit. */
    public boolean open(byte kind, long sequence, ByteBuffer sealed, ByteBuffer plain) {
        int length = sealed.remaining() - EXTRA_BYTES;
        return length >= 0
                && length <= plain.remaining()
                && cipher.decrypt(parameters(sealed.getLong(), kind, sequence), sealed, plain);
    }

    private void selectKey(long number) {
        keyNumber = number;
        key = hmac(secret, ByteBuffer.allocate(Long.BYTES).putLong(number).array());
    }

    private AesGcm.Parameters parameters(long number, byte kind, long sequence) {
        if (number >>> KEY_SHIFT != keyNumber) {
            selectKey(number >>> KEY_SHIFT);
        }
        return new AesGcm.Parameters(
                key,
                ByteBuffer.allocate(AesGcm.NONCE_BYTES).putLong(number).array(),
                ByteBuffer.allocate(1 + Long.BYTES).put(kind).putLong(sequence).array());
    }
}
