package dev.stardust.chunk.volume;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.RepairNote;
import dev.stardust.chunk.store.SegmentReader;
import dev.stardust.chunk.volume.lazy.DiskRepairer;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collection;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests lazy loading: a disk is read while its chunks are fetched from another host. */
@Timeout(60)
class LazyDiskTest {
    private static final int NEVER_MS = 3_600_000;

    @TempDir
    Path directory;

    private final byte[] image = Disks.random(1, 4 << 20);
    private final AtomicInteger brought = new AtomicInteger();
    private volatile boolean away;
    private ChunkStore here;
    private ChunkStore there;
    private ImportResult imported;
    private Path extents;
    private SegmentReader segments;
    private LazyDisks arrivals;

    /** The other host. */
    private final class Elsewhere implements ChunkTier {
        @Override
        public CompletionStage<Void> bring(Collection<ChunkId> ids) {
            return CompletableFuture.runAsync(() -> {
                if (away) {
                    throw new IllegalStateException("the host does not answer");
                }
                try {
                    for (ChunkId id : ids) {
                        brought.addAndGet(here.put(there.getStored(id).orElseThrow()) > 0 ? 1 : 0);
                    }
                } catch (IOException e) {
                    throw new IllegalStateException(e);
                }
            });
        }

        @Override
        public boolean has(ChunkId id) throws IOException {
            return there.has(id);
        }

        @Override
        public byte[] fetch(ChunkId id) throws IOException {
            return there.fetch(id);
        }

        @Override
        public int put(ChunkId id, ByteBuffer raw) throws IOException {
            return there.put(id, raw);
        }

        @Override
        public void sync() throws IOException {
            there.sync();
        }

        @Override
        public boolean pin(ChunkId id) throws IOException {
            return there.pin(id);
        }

        @Override
        public void unpin(ChunkId id) {
            there.unpin(id);
        }
    }

    @BeforeEach
    void importOnTheOtherHost() throws IOException {
        here = ChunkStore.open(directory.resolve("here"));
        there = ChunkStore.open(directory.resolve("there"));
        imported = new ImageImporter(there).importImage(Files.write(directory.resolve("image"), image), Progress.NONE);
        for (ChunkId piece : ManifestStore.pieces(imported.root(), there)) {
            here.put(piece, ByteBuffer.wrap(there.fetch(piece)));
        }
        extents = directory.resolve("disk-0.extents");
        ExtentMap.writeArriving(extents, imported.manifest(), imported.root(), here);
        segments = new SegmentReader(directory.resolve("here"), here.uuid());
    }

    @AfterEach
    void close() throws IOException {
        if (arrivals != null) {
            arrivals.close();
        }
        segments.close();
        here.close();
        there.close();
    }

    /** Opens a disk whose reader requests missing extents, as a worker does. */
    private ManifestVolume disk(int quietMs) throws IOException {
        arrivals = new LazyDisks(here, new Elsewhere(), quietMs);
        arrivals.add(extents, imported.root());
        return ManifestVolume.of(ExtentMap.open(extents), segments, numbers -> arrivals.want(imported.root(), numbers));
    }

    private static byte[] await(Volume disk, int offset, int length) throws IOException, InterruptedException {
        while (true) {
            try {
                return Disks.read(disk, offset, length);
            } catch (ChunksAwaitedException e) {
                TimeUnit.MILLISECONDS.sleep(1);
            }
        }
    }

    private byte[] part(int offset, int length) {
        return Arrays.copyOfRange(image, offset, offset + length);
    }

    @Test
    void fetchesOnlyTheChunksThatAReadNeeds() throws Exception {
        try (ManifestVolume disk = disk(NEVER_MS)) {
            assertArrayEquals(part(1_000_000, 200_000), await(disk, 1_000_000, 200_000));
            int touched = imported.manifest().firstEndingAfter(1_199_999)
                    - imported.manifest().firstEndingAfter(1_000_000)
                    + 1;
            assertEquals(touched, brought.get());
            assertArrayEquals(image, await(disk, 0, image.length));
        }
    }

    @Test
    void fetchesTheRemainingChunksInTheBackground() throws Exception {
        try (ManifestVolume disk = disk(0)) {
            eventually(() -> assertTrue(brought.get() >= imported.manifest().count()));
            assertArrayEquals(image, await(disk, 0, image.length));
        }
    }

    @Test
    void aReadWaitsUntilTheSourceIsAvailableAgain() throws Exception {
        away = true;
        try (ManifestVolume disk = disk(0)) {
            long endNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(300);
            while (System.nanoTime() < endNs) {
                ChunksAwaitedException waits =
                        assertThrows(ChunksAwaitedException.class, () -> Disks.read(disk, 4096, 4096));
                assertTrue(waits.getMessage().contains("has not been fetched to this host yet"), waits.getMessage());
                TimeUnit.MILLISECONDS.sleep(10);
            }
            away = false;
            assertArrayEquals(part(4096, 4096), await(disk, 4096, 4096));
        }
    }

    @Test
    void readersOfOneDiskShareFetchedChunks() throws Exception {
        try (ManifestVolume first = disk(NEVER_MS)) {
            await(first, 0, 100_000);
            Path map = directory.resolve("disk-1.extents");
            ExtentMap.writeArriving(map, imported.manifest(), imported.root(), here);
            arrivals.add(map, imported.root());
            int before = brought.get();
            ManifestVolume second = ManifestVolume.of(
                    ExtentMap.open(map), segments, numbers -> arrivals.want(imported.root(), numbers));
            assertArrayEquals(part(0, 100_000), Disks.read(second, 0, 100_000));
            assertEquals(before, brought.get());
            assertArrayEquals(part(2_000_000, 50_000), await(second, 2_000_000, 50_000));
            assertArrayEquals(part(2_000_000, 50_000), Disks.read(first, 2_000_000, 50_000));
        }
    }

    /** Fetches the whole disk, damages the local chunk of its second extent, and returns that extent's offset. */
    private int damage() throws Exception {
        try (ManifestVolume disk = disk(NEVER_MS)) {
            await(disk, 0, image.length);
        }
        ExtentMap.write(extents, imported.manifest(), imported.root(), here);
        ChunkLocation at = here.locate(imported.manifest().id(1)).orElseThrow();
        Path segment = here.directory().resolve(String.format(Locale.ROOT, "%08d.seg", at.segment()));
        try (RandomAccessFile file = new RandomAccessFile(segment.toFile(), "rw")) {
            file.seek(at.offset() + 1_000);
            file.writeLong(0);
        }
        return (int) imported.manifest().offset(1);
    }

    private ManifestVolume repairedBy(DiskRepairer repairer) throws IOException {
        return ManifestVolume.of(
                ExtentMap.open(extents),
                segments,
                numbers -> {},
                numbers -> repairer.repairExtents(imported.root(), numbers));
    }

    @Test
    void repairsADamagedChunkForTheReaderAndTheStore() throws Exception {
        int second = damage();
        try (DiskRepairer repairer = new DiskRepairer(here, new Elsewhere(), new SharedMaps(here), () -> false)) {
            assertArrayEquals(image, await(repairedBy(repairer), 0, image.length));
        }
        assertArrayEquals(
                part(second, imported.manifest().length(1)),
                here.fetch(imported.manifest().id(1)));
    }

    @Test
    void withoutAGoodCopyAReadFailsUntilThereIsOne() throws Exception {
        int second = damage();
        away = true;
        try (DiskRepairer repairer = new DiskRepairer(here, new Elsewhere(), new SharedMaps(here), () -> false)) {
            ManifestVolume disk = repairedBy(repairer);
            assertThrows(CorruptChunkException.class, () -> await(disk, second, 10));
        }
        away = false;
        try (DiskRepairer repairer = new DiskRepairer(here, new Elsewhere(), new SharedMaps(here), () -> false)) {
            // A stale note, which is not a response to this reader.
            RepairNote.of(Optional.empty())
                    .write(here.directory(), imported.manifest().id(1));
            assertArrayEquals(part(second, 10), await(repairedBy(repairer), second, 10));
        }
    }

    @Test
    void aReadTimesOutIfTheNodeNeverRepairsTheChunk() throws Exception {
        damage();
        AtomicLong nowNs = new AtomicLong();
        RepairingLoader loader = new RepairingLoader(ExtentMap.open(extents), segments, numbers -> {}, nowNs::get);
        NativeBuffer chunk = new NativeBuffer(imported.manifest().length(1));
        assertThrows(ChunksAwaitedException.class, () -> loader.load(1, chunk.address()));
        nowNs.addAndGet(RepairingLoader.REPAIR_TIMEOUT_NS);
        assertThrows(CorruptChunkException.class, () -> loader.load(1, chunk.address()));
    }

    @Test
    void aWrongLocationFailsTheReadInsteadOfReturningOtherData() throws Exception {
        try (ManifestVolume disk = disk(NEVER_MS)) {
            await(disk, 0, 400_000);
        }
        byte[] bytes = Files.readAllBytes(extents);
        // Point the second extent at the first extent's record.
        System.arraycopy(bytes, ExtentFile.placeAt(0), bytes, ExtentFile.placeAt(1), 8);
        Files.write(extents, bytes);
        ManifestVolume disk = ManifestVolume.of(ExtentMap.open(extents), segments);
        int second = (int) imported.manifest().offset(1);
        assertThrows(CorruptChunkException.class, () -> Disks.read(disk, second, 10));
        bytes[ExtentFile.placeAt(1) - 3] ^= 1;
        Files.write(extents, bytes);
        assertThrows(CorruptChunkException.class, () -> ExtentMap.open(extents));
    }
}
