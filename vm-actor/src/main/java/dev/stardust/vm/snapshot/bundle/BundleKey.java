package dev.stardust.vm.snapshot.bundle;

import dev.stardust.cluster.security.cipher.AesGcm;
import dev.stardust.cluster.security.cipher.Pbkdf2;
import dev.stardust.vm.snapshot.bundle.BundleFormat.Header;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.security.SecureRandom;
import java.util.HexFormat;

/**
 * The AES-256-GCM key of one encrypted bundle. It is derived from a password and the bundle's random salt, so it is
 * unique and part numbers can serve as nonces.
 */
public final class BundleKey {
    /** The size of the authentication tag that encryption adds to each part. */
    static final int TAG_BYTES = AesGcm.TAG_BYTES;

    /** The part number of the contents section. Chunks are numbered from 0. */
    static final long CONTENTS = -1;

    /** Takes about half a second on one core. */
    private static final int ROUNDS = 600_000;

    /** Limits the CPU time that a malicious bundle can consume. */
    private static final int MOST_ROUNDS = 10_000_000;

    private static final int KEY_BYTES = 32;

    private final byte[] key;

    private BundleKey(byte[] key) {
        this.key = key;
    }

    /** Returns the header for a new encrypted bundle. */
    static Header newHeader() {
        byte[] salt = new byte[Header.SALT_BYTES];
        new SecureRandom().nextBytes(salt);
        return new Header(ROUNDS, salt);
    }

    static BundleKey of(char[] password, Header header, Object file) throws BundleException {
        if (header.rounds() < 1 || header.rounds() > MOST_ROUNDS) {
            throw new BundleException(
                    file + " specifies " + header.rounds() + " rounds of password hashing, but only 1 to " + MOST_ROUNDS
                            + " are allowed: create it again with 'stardust pack'");
        }
        return new BundleKey(Pbkdf2.derive(password, header.salt(), header.rounds(), KEY_BYTES));
    }

    /** Parses the output of {@link #hex}. */
    public static BundleKey ofHex(String hex) throws BundleException {
        if (!hex.matches("[0-9a-f]{" + 2 * KEY_BYTES + "}")) {
            throw new BundleException("a bundle key must have " + 2 * KEY_BYTES + " hex digits");
        }
        return new BundleKey(HexFormat.of().parseHex(hex));
    }

    /** Returns the key in hex, so that another process can open the bundle without the password. */
    public String hex() {
        return HexFormat.of().formatHex(key);
    }

    byte[] seal(long number, ByteBuffer plain) {
        byte[] sealed = new byte[plain.remaining() + TAG_BYTES];
        new AesGcm().encrypt(parameters(number), plain, ByteBuffer.wrap(sealed));
        return sealed;
    }

    /** Decrypts a part. Returns null if the key or the part number is wrong, or the data was modified. */
    byte[] open(long number, byte[] sealed) {
        byte[] plain = new byte[Math.max(0, sealed.length - TAG_BYTES)];
        return new AesGcm().decrypt(parameters(number), ByteBuffer.wrap(sealed), ByteBuffer.wrap(plain)) ? plain : null;
    }

    private AesGcm.Parameters parameters(long number) {
        byte[] nonce = ByteBuffer.allocate(AesGcm.NONCE_BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(number)
                .array();
        return new AesGcm.Parameters(key, nonce);
    }
}
