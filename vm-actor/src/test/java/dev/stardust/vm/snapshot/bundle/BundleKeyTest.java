package dev.stardust.vm.snapshot.bundle;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.security.cipher.AesGcm;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;

class BundleKeyTest {
    @Test
    void theLibraryWritesThePartsThatTheJdkWrote() throws BundleException {
        assertTrue(AesGcm.loadLibrary(), "libgcrypt.so.20 is missing");
        BundleKey key = BundleKey.ofHex("5a".repeat(32));
        byte[] plain = "a page of a guest".getBytes(US_ASCII);
        byte[] stored = HexFormat.of().parseHex("864e57e8f0217bc2cbaddd2e45d175bc590387548013f212badab8adf002ec97ea");
        assertArrayEquals(stored, key.seal(7, ByteBuffer.wrap(plain)));
        assertArrayEquals(plain, key.open(7, stored));
        assertNull(key.open(8, stored));
        assertNull(key.open(7, new byte[BundleKey.TAG_BYTES - 1]));
    }
}
