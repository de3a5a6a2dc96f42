package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The golden map has two parts of one extent each. Only the first chunk was on the host. */
class PartTableFormatTest {
    private static final Path GOLDEN = Path.of("src/test/resources/golden/extent-map-v3/map");

    @Test
    void theGoldenMapOpens() throws IOException {
        ExtentMap map = ExtentMap.open(GOLDEN);

        assertEquals(List.of(8L << 40, 4096L, 5L << 40), List.of(map.sizeBytes(), map.offset(0), map.offset(1)));
        assertEquals(
                List.of(0, 1, 1, 2),
                List.of(
                        map.firstEndingAfter(0),
                        map.firstEndingAfter(4099),
                        map.firstEndingAfter(1L << 30),
                        map.firstEndingAfter(6L << 40)));
        assertEquals(new ChunkId(1, 2, 3, 4), map.id(1));
        assertTrue(map.isHere(0));
        assertFalse(map.isHere(1));
    }

    @Test
    void aTableWhoseNumbersDisagreeIsRefused(@TempDir Path directory) throws IOException {
        // The highest bytes of the number of extents, of the size, and of the first part's end and number of extents.
        for (int at : List.of(15, 23, 103, 107)) {
            ByteBuffer table = ByteBuffer.wrap(Files.readAllBytes(GOLDEN)).order(ByteOrder.LITTLE_ENDIAN);
            table.put(at, (byte) 0x7f).putInt(ExtentFile.CRC_AT, ExtentFile.crc(table));
            Path file = Files.write(directory.resolve("map-" + at), table.array());
            assertThrows(CorruptChunkException.class, () -> ExtentMap.open(file));
        }
    }
}
