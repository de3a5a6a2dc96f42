package dev.stardust.vm.bundle;

import dev.stardust.vm.bundle.BundleFormat.Header;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.HexFormat;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.PBEKeySpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * What one bundle is encrypted with, by AES-256-GCM. It is made of a password and the bundle's own salt, so that no two bundles have
 * the same, and parts may be told apart by numbers.
 */
public final class BundleKey {
    /** What each sealed part has more than is in it. */
    static final int TAG_BYTES = 16;

    /** The number of the contents; chunks count from 0. */
    static final long CONTENTS = -1;

    /** Half a second of one core. */
    private static final int ROUNDS = 600_000;

    /** A file that asks for more wants to keep its reader busy. */
    private static final int MOST_ROUNDS = 10_000_000;

    private static final int KEY_BYTES = 32;
    private static final int NONCE_BYTES = 12;

    private final SecretKeySpec key;

    private BundleKey(byte[] key) {
        this.key = new SecretKeySpec(key, "AES");
    }

    /** How a new encrypted bundle begins. */
    static Header newHeader() {
        byte[] salt = new byte[Header.SALT_BYTES];
        new SecureRandom().nextBytes(salt);
        return new Header(ROUNDS, salt);
    }

    static BundleKey of(char[] password, Header header, Object file) throws BundleException {
        if (header.rounds() < 1 || header.rounds() > MOST_ROUNDS) {
            throw new BundleException(file + " asks for " + header.rounds() + " rounds of its password's hash, at most "
                    + MOST_ROUNDS + " are made: have it packed anew");
        }
        PBEKeySpec spec = new PBEKeySpec(password, header.salt(), header.rounds(), 8 * KEY_BYTES);
        try {
            return new BundleKey(SecretKeyFactory.getInstance("PBKDF2WithHmacSHA512")
                    .generateSecret(spec)
                    .getEncoded());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("every Java runtime has PBKDF2", e);
        } finally {
            spec.clearPassword();
        }
    }

    /** One that was told as {@link #hex}. */
    public static BundleKey ofHex(String hex) throws BundleException {
        if (!hex.matches("[0-9a-f]{" + 2 * KEY_BYTES + "}")) {
            throw new BundleException("a bundle's key has " + 2 * KEY_BYTES + " hex digits");
        }
        return new BundleKey(HexFormat.of().parseHex(hex));
    }

    /** For who is to open the same bundle, and need not know the password. */
    public String hex() {
        return HexFormat.of().formatHex(key.getEncoded());
    }

    byte[] seal(long number, ByteBuffer plain) {
        byte[] sealed = new byte[plain.remaining() + TAG_BYTES];
        try {
            cipher(Cipher.ENCRYPT_MODE, number).doFinal(plain, ByteBuffer.wrap(sealed));
            return sealed;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** What was sealed under that number; null if it was not, or not with this key. */
    synchronized byte[] open(long number, byte[] sealed) {
        try {
            return cipher(Cipher.DECRYPT_MODE, number).doFinal(sealed);
        } catch (AEADBadTagException e) {
            return null;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    private Cipher cipher(int mode, long number) throws GeneralSecurityException {
        byte[] nonce = ByteBuffer.allocate(NONCE_BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(number)
                .array();
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
        cipher.init(mode, key, new GCMParameterSpec(8 * TAG_BYTES, nonce));
        return cipher;
    }
}
