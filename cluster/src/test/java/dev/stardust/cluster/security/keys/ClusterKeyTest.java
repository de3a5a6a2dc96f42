package dev.stardust.cluster.security.keys;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.security.cipher.AesGcm;
import java.io.IOException;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;

class ClusterKeyTest {
    @Test
    void theLibraryDecryptsStateThatTheJdkEncrypted() throws IOException {
        assertTrue(AesGcm.loadLibrary(), "libgcrypt.so.20 is missing");
        ClusterKey key = ClusterKey.ofMaster("master");
        byte[] plain = "a page of a guest".getBytes(US_ASCII);
        byte[] stored = HexFormat.of()
                .parseHex("02c465bb6b4e9e8e5184d41120453deb27"
                        + "999350879b3da2818b703c09c6c28fcee721410733c8d2c4c170c26f8420eb05c2");
        assertArrayEquals(plain, key.decryptState(stored));
        assertArrayEquals(plain, key.decryptState(key.encryptState(plain)));
        stored[20] ^= 1;
        assertThrows(IOException.class, () -> key.decryptState(stored));
    }
}
