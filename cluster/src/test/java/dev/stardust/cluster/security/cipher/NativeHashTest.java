package dev.stardust.cluster.security.cipher;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Compares the hashes of libgcrypt with those of the JDK. */
class NativeHashTest {
    private final Random random = new Random(1);

    @BeforeAll
    static void load() {
        assertTrue(AesGcm.loadLibrary(), "libgcrypt.so.20 is missing");
    }

    @Test
    void sha256IsTheSameForEveryKindOfInputAndAfterReuse() throws Exception {
        MessageDigest jdk = MessageDigest.getInstance("SHA-256");
        MessageDigest library = NativeSha256.ifLoaded().orElseThrow();
        byte[] bytes = new byte[70_000];
        random.nextBytes(bytes);
        List<ByteBuffer> buffers = List.of(
                ByteBuffer.wrap(bytes),
                ByteBuffer.wrap(bytes).asReadOnlyBuffer(),
                ByteBuffer.allocateDirect(bytes.length).put(0, bytes));
        assertArrayEquals(jdk.digest(), library.digest());
        for (int round = 0; round < 60; round++) {
            int offset = random.nextInt(100);
            int length = random.nextInt(1 << random.nextInt(17));
            for (MessageDigest digest : List.of(jdk, library)) {
                digest.update(bytes, 0, offset);
                digest.reset();
                digest.update(bytes, offset, length);
                digest.update(bytes[round]);
                for (ByteBuffer buffer : buffers) {
                    digest.update(buffer.limit(offset + length).position(offset));
                    assertFalse(buffer.hasRemaining());
                }
            }
            assertArrayEquals(jdk.digest(), library.digest(), "round " + round);
        }
    }

    @Test
    void pbkdf2IsTheSameForUnusualPasswords() {
        byte[] salt = new byte[16];
        random.nextBytes(salt);
        for (String password : List.of("", "plain", "pä߀😀", "a\0b", "half \ud800", "long".repeat(99))) {
            assertArrayEquals(
                    Pbkdf2.byJdk(password.toCharArray(), salt, 50, 32),
                    Pbkdf2.byLibrary(password.toCharArray(), salt, 50, 32).orElseThrow());
        }
    }
}
