package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.testing.MemoryChunks;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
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

    /** Stores a batch as earlier releases did. */
    private ChunkId store(byte[] writes, ChunkId previous) throws IOException {
        int count = (writes.length + FastCdc.MAX_CHUNK_BYTES - 1) / FastCdc.MAX_CHUNK_BYTES;
        ByteBuffer index = ByteBuffer.allocate(48 + count * ChunkId.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        index.put(0, "SDWRITES".getBytes(StandardCharsets.US_ASCII))
                .putInt(8, 1)
                .putInt(12, count);
        previous.put(index, 16);
        for (int i = 0; i < count; i++) {
            int from = i * FastCdc.MAX_CHUNK_BYTES;
            put(Arrays.copyOfRange(writes, from, Math.min(writes.length, from + FastCdc.MAX_CHUNK_BYTES)))
                    .put(index, 48 + i * ChunkId.BYTES);
        }
        return put(index.array());
    }

    private ChunkId put(byte[] chunk) throws IOException {
        ChunkId id = Blake3.hash(chunk);
        chunks.put(id, ByteBuffer.allocateDirect(chunk.length).put(chunk).flip());
        return id;
    }

    private byte[] replayed(ChunkId head, Path directory) throws IOException {
        try (Volume disk = DeltaVolume.open(
                Files.createTempDirectory(directory, "disk").resolve("delta"),
                Disks.ofBytes(new byte[DISK_BYTES]),
                Disks.BASE_ID)) {
            for (Map.Entry<ChunkId, WriteBatch> batch : WriteBatch.chain(ChunkId.ZERO, head, chunks)) {
                batch.getValue().replay(chunks, disk);
            }
            return Disks.readAll(disk);
        }
    }

    @Test
    void readsVersionOne(@TempDir Path directory) throws IOException {
        ChunkId id = store(GOLDEN_WRITES, ChunkId.ZERO);
        assertEquals(
                "5344575249544553" + "01000000" + "01000000" + "00".repeat(32)
                        + Blake3.hash(GOLDEN_WRITES).hex(),
                HexFormat.of().formatHex(chunks.fetch(id)));
        assertArrayEquals(new byte[] {0, 'a', 0, 'c', 0}, Arrays.copyOfRange(replayed(id, directory), 512, 517));
    }

    @Test
    void replayingBatchesReproducesTheDisk(@TempDir Path directory) throws IOException {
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
                written.putLong(offset)
                        .putLong(length)
                        .put((zeros ? "ZERO" : "DATA").getBytes(StandardCharsets.US_ASCII));
                writes.write(written.array());
                writes.write(data, 0, zeros ? 0 : length);
                System.arraycopy(data, 0, expected, offset, length);
            }
            head = store(writes.toByteArray(), head);
        }
        assertArrayEquals(expected, replayed(head, directory));
    }

    @Test
    void damagedWritesAndHeadsAreRefused(@TempDir Path directory) throws IOException {
        for (int at : List.of(3, 7, 9, 15, 16, 30, 38, 42)) {
            byte[] damaged = GOLDEN_WRITES.clone();
            damaged[at] ^= (byte) 0x80;
            ChunkId id = store(damaged, ChunkId.ZERO);
            assertThrows(CorruptChunkException.class, () -> replayed(id, directory), "at " + at);
        }
        ChunkId cut = store(Arrays.copyOf(GOLDEN_WRITES, GOLDEN_WRITES.length - 1), ChunkId.ZERO);
        assertThrows(CorruptChunkException.class, () -> replayed(cut, directory));
        for (int at = 0; at < 16; at++) {
            byte[] head = chunks.fetch(cut).clone();
            head[at] ^= 2;
            assertThrows(IOException.class, () -> WriteBatch.read(cut, id -> head), "at " + at);
        }
    }
}
