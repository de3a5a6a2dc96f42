package dev.stardust.chunk.crypto;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.function.IntFunction;
import org.junit.jupiter.api.Test;

/** Compares libgcrypt with the JDK, because a host may switch between them. */
class CiphersTest {
    private final DataKey key = DataKey.generate();

    private static ByteBuffer random(int length) {
        byte[] bytes = new byte[length];
        new Random(length).nextBytes(bytes);
        return ByteBuffer.allocateDirect(length).put(bytes).flip();
    }

    @Test
    void bothImplementationsOfXtsAgree() {
        assertTrue(DataKey.hasNativeCiphers(), "libgcrypt.so.20 is missing");
        ByteBuffer plain = random(Xts.BLOCK_BYTES);
        for (boolean encrypts : List.of(true, false)) {
            Xts library = Xts.of(key, encrypts);
            Xts java = new JavaXts(
                    key.derive("xts data").encoded(), key.derive("xts tweak").encoded(), encrypts);
            for (long number : List.of(0L, 1L, 1L, 255L, 256L, (1L << 32) - 1, 1L << 32)) {
                NativeBuffer one = new NativeBuffer(Xts.BLOCK_BYTES);
                NativeBuffer other = new NativeBuffer(Xts.BLOCK_BYTES);
                library.apply(number, NativeBuffer.addressOf(plain), one.address());
                java.apply(number, NativeBuffer.addressOf(plain), other.address());
                assertEquals(one.buffer(), other.buffer());
                assertNotEquals(plain, one.buffer());
            }
        }
    }

    @Test
    void theLibraryDecryptsARecordThatTheJdkEncrypted() {
        assertTrue(DataKey.hasNativeCiphers(), "libgcrypt.so.20 is missing");
        byte[] stored = HexFormat.of()
                .parseHex("8e0a19c61844a38624807611d345e4ecc9387b27d87a8fb20de3455a1b0ba70bdcabbd0f706ae39f491efb9db1");
        ByteBuffer out = ByteBuffer.allocate(stored.length);
        assertTrue(new DataKey(new byte[DataKey.BYTES]).decrypt(ByteBuffer.wrap(stored), out));
        assertEquals(StandardCharsets.US_ASCII.encode("a page of a guest"), out.flip());
    }

    @Test
    void heapAndDirectBuffersAgreeAndDetectChanges() {
        List<IntFunction<ByteBuffer>> kinds = List.of(ByteBuffer::allocate, ByteBuffer::allocateDirect);
        for (int length : List.of(0, 1, 70_001)) {
            for (IntFunction<ByteBuffer> writer : kinds) {
                for (IntFunction<ByteBuffer> reader : kinds) {
                    ByteBuffer written = writer.apply(length + DataKey.OVERHEAD_BYTES);
                    key.encrypt(random(length), written);
                    ByteBuffer stored = reader.apply(written.capacity()).put(written.flip());
                    ByteBuffer out = reader.apply(length);
                    assertFalse(DataKey.generate().decrypt(stored.clear(), out));
                    assertTrue(key.decrypt(stored.clear(), out));
                    assertEquals(random(length), out.flip());
                    assertFalse(key.decrypt(stored.clear().put(12, (byte) ~stored.get(12)), out.clear()));
                }
            }
        }
    }
}
