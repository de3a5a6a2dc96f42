package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.testing.MemoryChunks;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WriteBatchTest {
    private static final int DISK_BYTES = 1 << 20;

    /** Version 1: "abc" at 513, then 1 byte of zeros at 514. */
    private static final byte[] GOLDEN_WRITES = HexFormat.of()
            .parseHex("0102000000000000" + "0300000000000000" + "44415441" + "616263" + "0202000000000000"
                    + "0100000000000000" + "5a45524f");

    private final MemoryChunks chunks = new MemoryChunks();

    private ChunkId store(byte[] writes, ChunkId previous) throws IOException {
        return WriteBatch.store(new ByteArrayInputStream(writes), previous, chunks);
    }

    private byte[] replayed(ChunkId head, Path folder) throws IOException {
        try (Volume disk = DeltaVolume.open(
                Files.createTempDirectory(folder, "disk").resolve("delta"),
                Disks.ofBytes(new byte[DISK_BYTES]),
                Disks.BASE_ID)) {
            for (Map.Entry<ChunkId, WriteBatch> batch : WriteBatch.chain(ChunkId.ZERO, head, chunks)) {
                batch.getValue().replay(chunks, disk);
            }
            return Disks.readAll(disk);
        }
    }

    @Test
    void versionOneIsWrittenAndReadAsItWas(@TempDir Path folder) throws IOException {
        ChunkId id = store(GOLDEN_WRITES, ChunkId.ZERO);
        assertEquals(
                "5344575249544553" + "01000000" + "01000000" + "00".repeat(32)
                        + Blake3.hash(GOLDEN_WRITES).hex(),
                HexFormat.of().formatHex(chunks.fetch(id)));
        assertArrayEquals(new byte[] {0, 'a', 0, 'c', 0}, Arrays.copyOfRange(replayed(id, folder), 512, 517));
    }

    @Test
    void replayingBatchesReproducesTheDisk(@TempDir Path folder) throws IOException {
        Random random = new Random(1);
        byte[] expected = new byte[DISK_BYTES];
        ChunkId head = ChunkId.ZERO;
        for (int batch = 0; batch < 20; batch++) {
            ByteArrayOutputStream writes = new ByteArrayOutputStream();
            for (int i = random.nextInt(5); i >= 0; i--) {
                boolean zeros = random.nextInt(4) == 0;
                int length = 1 + random.nextInt(200_000);
                int offset = random.nextInt(DISK_BYTES - length);
                byte[] data = zeros ? new byte[length] : Disks.random(random.nextLong(), length);
                ByteBuffer written = ByteBuffer.allocate(WriteBatch.HEAD_BYTES).order(ByteOrder.LITTLE_ENDIAN);
                WriteBatch.putHead(written, offset, length, zeros);
                writes.write(written.array());
                writes.write(data, 0, zeros ? 0 : length);
                System.arraycopy(data, 0, expected, offset, length);
            }
            head = store(writes.toByteArray(), head);
        }
        assertArrayEquals(expected, replayed(head, folder));
    }

    @Test
    void damagedWritesAndHeadsAreRefused(@TempDir Path folder) throws IOException {
        for (int at : List.of(3, 7, 9, 15, 16, 30, 38, 42)) {
            byte[] damaged = GOLDEN_WRITES.clone();
            damaged[at] ^= (byte) 0x80;
            ChunkId id = store(damaged, ChunkId.ZERO);
            assertThrows(CorruptChunkException.class, () -> replayed(id, folder), "at " + at);
        }
        ChunkId cut = store(Arrays.copyOf(GOLDEN_WRITES, GOLDEN_WRITES.length - 1), ChunkId.ZERO);
        assertThrows(CorruptChunkException.class, () -> replayed(cut, folder));
        for (int at = 0; at < 16; at++) {
            byte[] head = chunks.fetch(cut).clone();
            head[at] ^= 2;
            assertThrows(IOException.class, () -> WriteBatch.read(cut, id -> head), "at " + at);
        }
    }
}
