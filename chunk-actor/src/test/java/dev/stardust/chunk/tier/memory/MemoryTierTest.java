package dev.stardust.chunk.tier.memory;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkStore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MemoryTierTest {
    private static final int BYTES = 60_000;
    private static final int THREE_CHUNKS = 3 * 61_440;

    @TempDir
    Path directory;

    private final List<ChunkId> ids = new ArrayList<>();
    private final NativeBuffer guest = new NativeBuffer(BYTES);
    private ChunkStore store;
    private MemoryTier tier;
    private MemoryTierReader reader;

    private static ByteBuffer content(int number) {
        byte[] bytes = new byte[BYTES];
        Arrays.fill(bytes, (byte) (number + 1));
        return ByteBuffer.wrap(bytes);
    }

    @BeforeEach
    void open() throws IOException {
        store = ChunkStore.open(directory.resolve("segments"));
        for (int i = 0; i < 5; i++) {
            ids.add(store.put(content(i)));
        }
        tier = new MemoryTier(directory, store, THREE_CHUNKS);
        reader = new MemoryTierReader(directory);
    }

    @AfterEach
    void close() throws IOException {
        reader.close();
        tier.close();
        store.close();
    }

    private List<Integer> hits() {
        reader.refresh();
        List<Integer> hits = new ArrayList<>();
        for (int i = 0; i < ids.size(); i++) {
            if (reader.copy(ids.get(i), 0, guest.address(), BYTES)) {
                assertEquals(content(i), guest.buffer().slice(0, BYTES));
                hits.add(i);
            }
        }
        return hits;
    }

    private void read(int... numbers) {
        IntStream.of(numbers).mapToObj(ids::get).forEach(tier::onRead);
    }

    @Test
    void admitsAtTheSecondReadAndEvictsTheLeastRecentlyUsed() {
        read(0, 1, 2, 3, 4);
        assertEquals(List.of(), hits());
        read(0, 1, 2, 0, 3);
        assertEquals(List.of(0, 2, 3), hits());
        assertEquals(THREE_CHUNKS, tier.usedBytes());
    }

    @Test
    void pinnedChunksStay() throws IOException {
        tier.pin(ids.get(0));
        ids.forEach(tier::load);
        assertEquals(List.of(0, 3, 4), hits());
        tier.evictIdle(Duration.ZERO);
        assertEquals(List.of(0), hits());
        tier.unpin(ids.get(0));
        tier.evictIdle(Duration.ZERO);
        assertEquals(List.of(), hits());
    }

    @Test
    void aWorkerSwitchesToTheCacheOfARestartedNode() throws IOException {
        read(0, 0);
        assertEquals(List.of(0), hits());
        assertEquals(
                "53444341434845310001",
                HexFormat.of().formatHex(Files.readAllBytes(directory.resolve("chunks")), 0, 10));
        MemoryTier.discard(directory);
        try (MemoryTier next = new MemoryTier(directory, store, THREE_CHUNKS)) {
            next.load(ids.get(1));
            assertEquals(List.of(1), hits());
        }
    }

    @Test
    void aReadThatRacesWithAnEvictionNeverReturnsOtherBytes() {
        CompletableFuture<Void> churn =
                CompletableFuture.runAsync(() -> IntStream.range(0, 400).forEach(i -> ids.forEach(tier::load)));
        while (!churn.isDone()) {
            hits();
        }
        churn.join();
        assertEquals(List.of(2, 3, 4), hits());
    }
}
