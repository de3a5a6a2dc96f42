package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

class GuestTextTest {
    private static void assertSurvives(byte[] bytes) {
        byte[] stored = GuestText.of(bytes).getBytes(StandardCharsets.UTF_8);
        assertArrayEquals(bytes, GuestText.bytes(new String(stored, StandardCharsets.UTF_8)));
    }

    @Test
    void anyBytesSurviveStorageAsUtf8() {
        // Truncated, overlong, a surrogate, and the encoding of a character that stands for a byte.
        for (String hex : List.of("", "ff", "61c3", "c080", "eda080", "f48fba80", "f48fbbbfff")) {
            assertSurvives(HexFormat.of().parseHex(hex));
        }
        Random random = new Random(1);
        for (int i = 0; i < 10_000; i++) {
            byte[] bytes = new byte[random.nextInt(12)];
            random.nextBytes(bytes);
            assertSurvives(bytes);
        }
    }

    @Test
    void validTextIsUnchanged() {
        String text = "a \u00e4 \u20ac \ud83d\ude00 \ufffd";
        assertEquals(text, GuestText.of(text.getBytes(StandardCharsets.UTF_8)));
    }
}
