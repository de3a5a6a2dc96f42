package dev.stardust.cluster.security.cipher;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.util.Optional;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.PBEKeySpec;

/**
 * Derives a key from a password with PBKDF2 and HMAC-SHA512, by libgcrypt or else by the JDK. Both produce the same
 * bytes.
 */
public final class Pbkdf2 {
    private static final int PBKDF2 = 34;
    private static final int SHA_512 = 10;

    private Pbkdf2() {}

    /** Returns the key. The password is encoded as UTF-8. */
    public static byte[] derive(char[] password, byte[] salt, int rounds, int keyBytes) {
        return byLibrary(password, salt, rounds, keyBytes).orElseGet(() -> byJdk(password, salt, rounds, keyBytes));
    }

    /** Returns empty if the library is missing or refuses, as it does for a short password in FIPS mode. */
    static Optional<byte[]> byLibrary(char[] password, byte[] salt, int rounds, int keyBytes) {
        if (!AesGcm.loadLibrary()) {
            return Optional.empty();
        }
        ByteBuffer text = StandardCharsets.UTF_8.encode(CharBuffer.wrap(password));
        int length = text.remaining();
        int keyAt = length + salt.length;
        ByteBuffer memory = ByteBuffer.allocateDirect(keyAt + keyBytes);
        long address = NativeCipher.addressOf(memory);
        try {
            memory.put(text).put(salt);
            int error = NativeCipher.C.gcry_kdf_derive(
                    address, length, PBKDF2, SHA_512, address + length, salt.length, rounds, keyBytes, address + keyAt);
            byte[] key = new byte[keyBytes];
            memory.get(key);
            return error == 0 ? Optional.of(key) : Optional.empty();
        } finally {
            text.put(0, new byte[length]);
            memory.put(0, new byte[memory.capacity()]);
        }
    }

    static byte[] byJdk(char[] password, byte[] salt, int rounds, int keyBytes) {
        PBEKeySpec spec = new PBEKeySpec(password, salt, rounds, Byte.SIZE * keyBytes);
        try {
            return SecretKeyFactory.getInstance("PBKDF2WithHmacSHA512")
                    .generateSecret(spec)
                    .getEncoded();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this Java runtime lacks PBKDF2", e);
        } finally {
            spec.clearPassword();
        }
    }
}
