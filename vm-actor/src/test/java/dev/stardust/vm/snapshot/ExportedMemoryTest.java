package dev.stardust.vm.snapshot;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.chunk.volume.lazy.MemoryFetcher;
import dev.stardust.vm.worker.protocol.BaseExport;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Stores chains of incremental exports, and restores each in every way. */
class ExportedMemoryTest {
    private static final int PAGE = PageRuns.PAGE_BYTES;
    private static final int WINDOW = PageRuns.WINDOW_PAGES;
    private static final int PAGES = 12 * WINDOW;

    @TempDir
    Path directory;

    private final Random random = new Random(58);
    private final byte[] ram = new byte[PAGES * PAGE];
    private ChunkStore store;

    @BeforeEach
    void open() throws IOException {
        store = ChunkStore.open(directory.resolve("store"));
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    /** One write in four clears its page. */
    private void write(int page) {
        byte[] content = new byte[PAGE];
        if (random.nextInt(4) > 0) {
            random.nextBytes(content);
        }
        System.arraycopy(content, 0, ram, page * PAGE, PAGE);
    }

    private ChunkId full() throws IOException {
        IntStream.range(0, PAGES).forEach(this::write);
        Files.write(directory.resolve(BaseExport.MEMORY), ram);
        return ExportedMemory.store(directory, ram.length, Optional.empty(), store)
                .manifest()
                .write(store);
    }

    /** Changes these windows and pages, and exports only them. {@code pages} is null for an older worker. */
    private ExportedMemory increment(ChunkId parent, BitSet windows, BitSet pages, int maxPages) throws IOException {
        byte[] exported = new byte[ram.length];
        for (int page = 0; page < PAGES; page++) {
            if (windows.get(page / WINDOW) || (pages != null && pages.get(page))) {
                write(page);
                System.arraycopy(ram, page * PAGE, exported, page * PAGE, PAGE);
            }
        }
        Files.write(directory.resolve(BaseExport.MEMORY), exported);
        Files.write(directory.resolve(BaseExport.WINDOWS), windows.toByteArray());
        Files.deleteIfExists(directory.resolve(BaseExport.PAGES));
        if (pages != null) {
            Files.write(directory.resolve(BaseExport.PAGES), pages.toByteArray());
        }
        ParentMemory before = new ParentMemory("", PatchedManifest.read(parent, store), maxPages);
        return ExportedMemory.store(directory, ram.length, Optional.of(before), store);
    }

    private BitSet some(int count, int of) {
        BitSet bits = new BitSet();
        random.ints(count, 0, of).forEach(bits::set);
        return bits;
    }

    private byte[] restored(PatchedManifest memory) throws IOException {
        Path file = directory.resolve("restored");
        ManifestFiles.copy(store, memory, file);
        return Files.readAllBytes(file);
    }

    private byte[] loadedLazily(PatchedManifest memory) throws IOException {
        Path file = directory.resolve("lazy.arriving");
        Path whole = directory.resolve("lazy");
        Files.deleteIfExists(whole);
        LazyFile.create(file, memory, store);
        try (MemoryFetcher arrival = new MemoryFetcher(file, whole, memory, store, new MemoryFetcher.Listener() {
            @Override
            public void touched(int[] pieces) {}

            @Override
            public void isLate(Path reader, boolean late) {}
        })) {
            arrival.start();
            arrival.whole().join();
        }
        return Files.readAllBytes(whole);
    }

    @Test
    void everySnapshotOfAChainRestoresItsOwnContent() throws IOException {
        ChunkId root = full();
        int mostPatches = 0;
        for (int round = 0; round < 40; round++) {
            BitSet pages = round % 10 == 9 ? null : some(random.nextInt(40), PAGES);
            root = increment(root, some(random.nextInt(2), PAGES / WINDOW), pages, PAGES)
                    .manifest()
                    .write(store);

            PatchedManifest memory = PatchedManifest.read(root, store);
            assertArrayEquals(ram, restored(memory), "round " + round);
            assertArrayEquals(ram, loadedLazily(memory), "round " + round);
            assertArrayEquals(ram, restored(PatchedManifest.of(memory.flatten(store))), "round " + round);
            mostPatches = Math.max(mostPatches, memory.patches().count());
        }
        assertTrue(mostPatches > WINDOW, "the chain had only " + mostPatches + " patches");
    }

    @Test
    void aCompleteExportStoresOnlyTheChunksThatItsParentLacks() throws IOException {
        ChunkId parent = full();
        byte[] window = new byte[WINDOW * PAGE];
        random.nextBytes(window);
        System.arraycopy(window, 0, ram, 3 * window.length, window.length);
        Files.write(directory.resolve(BaseExport.MEMORY), ram);
        List<ChunkId> written = new CopyOnWriteArrayList<>();
        ChunkSink sink = new ChunkSink() {
            @Override
            public int put(ChunkId id, ByteBuffer raw) throws IOException {
                written.add(id);
                return store.put(id, raw);
            }

            @Override
            public void sync() {}
        };
        ParentMemory before = new ParentMemory("", PatchedManifest.read(parent, store), 0);

        ExportedMemory stored = ExportedMemory.store(directory, ram.length, Optional.of(before), sink);

        assertEquals(List.of(Blake3.hash(window)), written);
        assertArrayEquals(ram, restored(stored.manifest()));
    }

    @Test
    void singlePagesCostOnlyThemselves() throws IOException {
        ChunkId parent = full();
        BitSet pages = some(10, PAGES);

        ExportedMemory stored = increment(parent, new BitSet(), pages, PAGES);

        assertEquals((long) pages.cardinality() * PAGE, stored.copiedBytes());
        assertEquals(stored.copiedBytes(), stored.manifest().bytesOtherThan(PatchedManifest.read(parent, store)));
    }

    @Test
    void chunksWhosePagesAreAllReplacedAreDropped() throws IOException {
        ChunkId parent = full();
        BitSet pages = new BitSet();
        pages.set(0, PAGES);

        PatchedManifest memory = increment(parent, new BitSet(), pages, PAGES).manifest();

        assertEquals(
                List.of(PAGES, 0),
                List.of(memory.extents().count(), memory.patches().count()));
    }

    @Test
    void singlePagesBeyondTheAllowanceAreRefused() throws IOException {
        ChunkId parent = full();

        IOException refusal = assertThrows(IOException.class, () -> increment(parent, new BitSet(), some(1, PAGES), 0));

        assertTrue(refusal.getMessage().contains("more single pages"), refusal.getMessage());
    }
}
