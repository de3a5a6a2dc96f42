package dev.stardust.cluster.security;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.security.cipher.AesGcm;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;

class FrameSealTest {
    private static final byte KIND = 1;
    private static final String SECRET = "5a".repeat(32);
    private static final byte[] PLAIN = "a page of a guest".getBytes(StandardCharsets.US_ASCII);

    private static byte[] sealed(FrameSeal seal) {
        byte[] sealed = new byte[PLAIN.length + FrameSeal.EXTRA_BYTES];
        seal.seal(KIND, 9, PLAIN, PLAIN.length, sealed);
        return sealed;
    }

    @Test
    void ciphertextDecryptsAndNeverRepeats() {
        FrameSeal sender = new FrameSeal(SECRET);
        byte[] first = sealed(sender);
        byte[] opened = new byte[PLAIN.length];
        assertTrue(new FrameSeal(SECRET).open(KIND, 9, first, first.length, opened));
        assertArrayEquals(PLAIN, opened);
        assertFalse(new String(first, StandardCharsets.ISO_8859_1).contains("guest"));
        assertFalse(Arrays.equals(first, Long.BYTES, first.length, sealed(sender), Long.BYTES, first.length));
    }

    @Test
    void theLibraryWritesTheFramesThatTheJdkWrote() {
        assertTrue(AesGcm.loadLibrary(), "libgcrypt.so.20 is missing");
        FrameSeal sender = new FrameSeal(SECRET);
        sealed(sender);
        assertArrayEquals(
                HexFormat.of()
                        .parseHex("0000000000000001bdbfe5092afed3ca4c10e3334e7f97705e39c80f102eaba39f3a69889b865dc999"),
                sealed(sender));
    }

    @Test
    void rejectsTamperedOrReplayedPayloads() {
        byte[] good = sealed(new FrameSeal(SECRET));
        byte[] room = new byte[good.length];
        FrameSeal receiver = new FrameSeal(SECRET);
        for (int at = 0; at < good.length; at++) {
            byte[] flipped = good.clone();
            flipped[at] ^= 1;
            assertFalse(receiver.open(KIND, 9, flipped, good.length, room), "flipped at " + at);
            assertFalse(receiver.open(KIND, 9, good, at, room), "cut at " + at);
        }
        assertFalse(receiver.open(KIND, 10, good, good.length, room));
        assertFalse(receiver.open((byte) 2, 9, good, good.length, room));
        assertFalse(new FrameSeal("5b".repeat(32)).open(KIND, 9, good, good.length, room));
        assertTrue(receiver.open(KIND, 9, good, good.length, room));
    }
}
