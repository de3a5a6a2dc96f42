package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class LayerTableTest {
    private static final long DISK_BYTES = 4 << 20;
    private static final String GOLDEN =
            "535453444c41595201000000c47a51c80000200000000000010000000000000000000100000000000000020000000000"
                    + "ab".repeat(32) + "00".repeat(32);

    private static LayerTable table(long offset, long size) {
        return new LayerTable(
                List.of(new LayerTable.Layer(offset, size, "ab".repeat(32), LayerTable.ANY_CONTEXT)), 2 << 20);
    }

    private static byte[] golden() {
        return Arrays.copyOf(HexFormat.of().parseHex(GOLDEN), LayerTable.BYTES);
    }

    private static void assertRefused(byte[] bytes) {
        assertThrows(BadArchiveException.class, () -> LayerTable.parse(ByteBuffer.wrap(bytes), DISK_BYTES));
    }

    @Test
    void matchesTheGoldenBytes() throws IOException {
        assertArrayEquals(golden(), table(1 << 16, 1 << 17).toBytes());
        assertEquals(Optional.of(table(1 << 16, 1 << 17)), LayerTable.parse(ByteBuffer.wrap(golden()), DISK_BYTES));
    }

    @Test
    void refusesEveryChangedByteAfterTheMagicNumber() {
        for (int at = Long.BYTES; at < GOLDEN.length() / 2; at++) {
            byte[] bytes = golden();
            bytes[at]++;
            assertRefused(bytes);
        }
    }

    @Test
    void refusesInvalidPositions() {
        for (long[] layer :
                new long[][] {{0, 1 << 16}, {1 << 16, 2 << 20}, {1 << 16, 4096}, {1L << 62, 1L << 62}, {1 << 16, -65536}
                }) {
            assertRefused(table(layer[0], layer[1]).toBytes());
        }
    }
}
