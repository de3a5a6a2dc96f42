package dev.stardust.chunk.crypto;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.Mac;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * A 256-bit key that encrypts stored data with AES-GCM, or from which other keys are derived. Nonces are random, so
 * each file or object needs a derived key of its own. Direct buffers are fastest. Thread safe.
 *
 * <p>Internal: not part of the supported API.
 */
public final class DataKey {
    public static final int BYTES = 32;
    private static final int NONCE_BYTES = 12;
    private static final int TAG_BYTES = 16;

    /** The number of bytes that {@link #encrypt} adds. */
    public static final int OVERHEAD_BYTES = NONCE_BYTES + TAG_BYTES;

    private static final SecureRandom RANDOM = new SecureRandom();
    private static final ThreadLocal<Cipher> GCM = ThreadLocal.withInitial(() -> {
        try {
            return Cipher.getInstance("AES/GCM/NoPadding");
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    });

    private static final ThreadLocal<NativeCipher> NATIVE_GCM =
            ThreadLocal.withInitial(() -> new NativeCipher(NativeCipher.GCM));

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
        byte[] nonce = new byte[NONCE_BYTES];
        RANDOM.nextBytes(nonce);
        if (isNative(plain, out)) {
            int length = plain.remaining();
            NativeCipher cipher = NATIVE_GCM.get();
            cipher.init(true, encoded(), nonce);
            try {
                cipher.update(take(plain, length), take(out.put(nonce), length), length);
                cipher.writeTag(take(out, TAG_BYTES));
            } finally {
                Reference.reachabilityFence(plain);
                Reference.reachabilityFence(out);
            }
            return;
        }
        try {
            cipher(Cipher.ENCRYPT_MODE, nonce).doFinal(plain, out.put(nonce));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Reverses {@link #encrypt}. Returns false if the bytes were modified or belong to another key. */
    public boolean decrypt(ByteBuffer encrypted, ByteBuffer out) {
        if (encrypted.remaining() < OVERHEAD_BYTES) {
            return false;
        }
        byte[] nonce = new byte[NONCE_BYTES];
        encrypted.get(nonce);
        if (isNative(encrypted, out)) {
            try {
                return decryptNatively(nonce, encrypted, out);
            } finally {
                Reference.reachabilityFence(encrypted);
                Reference.reachabilityFence(out);
            }
        }
        try {
            cipher(Cipher.DECRYPT_MODE, nonce).doFinal(encrypted, out);
            return true;
        } catch (AEADBadTagException e) {
            return false;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    private boolean decryptNatively(byte[] nonce, ByteBuffer encrypted, ByteBuffer out) {
        int length = encrypted.remaining() - TAG_BYTES;
        long plain = take(out, length);
        NativeCipher cipher = NATIVE_GCM.get();
        cipher.init(false, encoded(), nonce);
        cipher.update(take(encrypted, length), plain, length);
        boolean valid = cipher.verifyTag(take(encrypted, TAG_BYTES));
        if (!valid) {
            NativeBuffer.zero(plain, length);
            out.position(out.position() - length);
        }
        return valid;
    }

    /** Returns whether the host has libgcrypt. Without it, encryption is fast only in a JVM with the C2 compiler. */
    public static boolean hasNativeCiphers() {
        return NativeCipher.AVAILABLE;
    }

    /** Unlike the JDK, libgcrypt does not support buffers that overlap. */
    private static boolean isNative(ByteBuffer in, ByteBuffer out) {
        return in.isDirect()
                && out.isDirect()
                && hasNativeCiphers()
                && (NativeBuffer.addressOf(in) + in.remaining() <= NativeBuffer.addressOf(out)
                        || NativeBuffer.addressOf(out) + out.remaining() <= NativeBuffer.addressOf(in));
    }

    /** Returns the address of a buffer's next bytes, and skips them. */
    private static long take(ByteBuffer buffer, int length) {
        long address = NativeBuffer.addressOf(buffer);
        buffer.position(buffer.position() + length);
        return address;
    }

    private Cipher cipher(int mode, byte[] nonce) throws GeneralSecurityException {
        Cipher cipher = GCM.get();
        cipher.init(mode, secret, new GCMParameterSpec(TAG_BYTES * Byte.SIZE, nonce));
        return cipher;
    }
}
