package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.testing.MemoryChunks;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** At these sizes, a scan of the bitmap for each extent would run for many minutes. */
@Timeout(120)
class LargeDiskTest {
    private static final long SIZE = 2L << 40;
    private static final int BLOCK = DeltaVolume.BLOCK_BYTES;
    private static final int EXTENTS = 200_000;

    private final DirtyBlocks written = new DirtyBlocks(SIZE / BLOCK);
    private final List<Long> reads = new ArrayList<>();
    private long longestQuery;

    private final Volume disk = new ReadOnlyVolume() {
        @Override
        public long sizeBytes() {
            return SIZE;
        }

        @Override
        public void read(long offset, long address, int length) {
            reads.add(offset / BLOCK);
            NativeBuffer.copy(Disks.random(offset, length), 0, address, length);
        }

        @Override
        public long extent(long offset, long length) {
            longestQuery = Math.max(longestQuery, length);
            return Math.min(length, 8 * BLOCK);
        }

        @Override
        public void close() {}
    };

    @Test
    void sealingReadsOnlyTheChangedExtentsAndHoles() throws IOException {
        Manifest.Builder base = Manifest.builder(SIZE);
        for (long i = 0; i < EXTENTS; i++) {
            base.add(2 * i * BLOCK, BLOCK, Disks.BASE_ID);
        }
        List<Long> changed = List.of(2L, 7L, SIZE / BLOCK - 1);
        changed.forEach(written::add);

        Manifest sealed = Sealer.seal(base.build(), disk, written, new MemoryChunks(), 1);

        assertEquals(changed, reads);
        assertEquals(EXTENTS + 2, sealed.count());
    }

    @Test
    void aLongRunIsSearchedForHolesInShortRanges() throws IOException {
        DirtyBlocks run = new DirtyBlocks(100_001);
        run.addRange(1, run.size());

        assertEquals(100_000, DiskDeduplication.withData(disk, run).count());
        assertEquals(16 << 20, longestQuery);
    }

    @Test
    void aHoleInsideAKnownRunIsFound(@TempDir Path directory) throws IOException {
        int size = 64 * BLOCK;
        try (DeltaVolume delta =
                DeltaVolume.open(directory.resolve("delta"), Disks.ofBytes(new byte[size]), Disks.BASE_ID)) {
            Disks.write(delta, 0, Disks.random(1, size));
            assertEquals(size, delta.extent(0, size));
            assertEquals(size - BLOCK, delta.extent(BLOCK, size - BLOCK));

            delta.zero(size / 2, size / 4);

            assertEquals(size / 2, delta.extent(0, size));
        }
    }
}
