package dev.stardust.chunk.volume;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class ReadAheadTest {
    private static final int EXTENT_BYTES = 32 << 10;
    private static final int COUNT = 256;
    private static final int WINDOW = ReadAhead.WINDOW_BYTES / EXTENT_BYTES;

    private final AtomicInteger readerLoads = new AtomicInteger();
    private final AtomicInteger aheadLoads = new AtomicInteger();
    private final ChunkCache cache = new ChunkCache((i, address) -> load(readerLoads, i, address));
    private final NativeBuffer buffer = new NativeBuffer(EXTENT_BYTES);
    private volatile int damaged = -1;

    private static final class EqualExtents implements Extents {
        @Override
        public long sizeBytes() {
            return offset(COUNT);
        }

        @Override
        public int count() {
            return COUNT;
        }

        @Override
        public long offset(int i) {
            return (long) i * EXTENT_BYTES;
        }

        @Override
        public int length(int i) {
            return EXTENT_BYTES;
        }

        @Override
        public int firstEndingAfter(long offset) {
            return (int) (offset / EXTENT_BYTES);
        }
    }

    private static byte[] content(int extent) {
        byte[] bytes = new byte[EXTENT_BYTES];
        Arrays.fill(bytes, (byte) extent);
        return bytes;
    }

    /** Like the real loader, it fills the buffer before it detects damage. */
    private void load(AtomicInteger counter, int extent, long address) throws IOException {
        counter.incrementAndGet();
        NativeBuffer.copy(content(extent), 0, address, EXTENT_BYTES);
        if (extent == damaged) {
            throw new CorruptChunkException("damaged");
        }
    }

    private ReadAhead ahead(Executor threads) {
        return new ReadAhead(new EqualExtents(), cache, (i, address) -> load(aheadLoads, i, address), threads);
    }

    private void read(ReadAhead ahead, int from, int to) throws IOException {
        byte[] bytes = new byte[EXTENT_BYTES];
        for (int i = from; i < to; i++) {
            cache.copy(i, 0, buffer.address(), EXTENT_BYTES);
            NativeBuffer.copy(buffer.address(), bytes, 0, EXTENT_BYTES);
            assertArrayEquals(content(i), bytes);
            ahead.onRead((long) i * EXTENT_BYTES, EXTENT_BYTES);
        }
    }

    @Test
    void aSequentialReaderLoadsOnlyTheFirstWindowItself() throws IOException {
        read(ahead(Runnable::run), 0, COUNT);
        assertEquals(WINDOW, readerLoads.get());
        assertEquals(COUNT - WINDOW, aheadLoads.get());
        assertEquals(COUNT, cache.loads(), "each chunk is reported as read once");
    }

    @Test
    void scatteredReadsLoadNothingAhead() throws IOException {
        ReadAhead ahead = ahead(Runnable::run);
        for (int i = 0; i < COUNT; i++) {
            int extent = i * 101 % COUNT;
            read(ahead, extent, extent + 1);
        }
        assertEquals(0, aheadLoads.get());
    }

    @Test
    void aReaderDoesNotWaitForAThreadThatHasNotStarted() throws IOException {
        List<Runnable> tasks = new ArrayList<>();
        read(ahead(tasks::add), 0, COUNT);
        assertEquals(1, tasks.size());
        tasks.get(0).run();
        assertEquals(0, aheadLoads.get());
    }

    @Test
    void aDamagedChunkFailsOnlyItsOwnRead() throws IOException {
        ReadAhead ahead = ahead(Runnable::run);
        damaged = WINDOW + 5;
        read(ahead, 0, damaged);
        assertThrows(CorruptChunkException.class, () -> cache.copy(damaged, 0, buffer.address(), 1));
        read(ahead, damaged + 1, COUNT);
    }

    @Test
    void nothingIsLoadedAfterTheCacheIsCleared() throws IOException {
        List<Runnable> tasks = new ArrayList<>();
        read(ahead(tasks::add), 0, WINDOW);
        cache.clear();
        tasks.get(0).run();
        assertEquals(0, aheadLoads.get());
    }

    @Test
    @Timeout(60)
    void clearingWaitsForALoadInProgress() throws Exception {
        CompletableFuture<Void> loading = new CompletableFuture<>();
        CompletableFuture<Void> release = new CompletableFuture<>();
        cache.queue(0, (extent, address) -> {
            loading.complete(null);
            release.join();
        });
        new Thread(cache::loadQueued).start();
        loading.join();

        Thread clearing = new Thread(cache::clear);
        clearing.start();
        eventually(() -> assertTrue(!clearing.isAlive() || clearing.getState() == Thread.State.WAITING));
        boolean waited = clearing.isAlive();
        release.complete(null);
        clearing.join();

        assertTrue(waited, "clear() returned during a load");
    }

    @Test
    void aReaderThatRacesWithTheThreadsGetsTheRightBytes() throws IOException {
        ReadAhead ahead = ahead(ReadAhead.THREADS);
        Random random = new Random(1);
        for (int i = 0; i < 60; i++) {
            int from = random.nextInt(COUNT);
            read(ahead, from, Math.min(COUNT, from + random.nextInt(3 * WINDOW)));
        }
    }
}
