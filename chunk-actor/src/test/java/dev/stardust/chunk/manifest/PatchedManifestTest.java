package dev.stardust.chunk.manifest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.UnsupportedVersionException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.HexFormat;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PatchedManifestTest {
    private static final int PAGE = PageRuns.PAGE_BYTES;
    private static final int SIZE = 4 * PAGE;
    private static final ChunkId RUN = new ChunkId(1, 0, 0, 0);
    private static final ChunkId PATCH = new ChunkId(2, 0, 0, 0);
    private static final String TRAILER = "534450415443484d01000000";
    private static final Manifest EXTENTS =
            Manifest.builder(SIZE).add(PAGE, 2 * PAGE, RUN).build();

    @TempDir
    Path directory;

    private ChunkStore store;

    @BeforeEach
    void open() throws IOException {
        store = ChunkStore.open(directory);
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    /** Stores {@link #EXTENTS} with one patch, in the documented layout. */
    private ChunkId stored(long patchOffset, int patchLength, String trailer) throws IOException {
        byte[] bytes = HexFormat.of().parseHex(trailer);
        store.put(Blake3.hash(bytes), ByteBuffer.wrap(bytes));
        return ManifestStore.write(
                Manifest.builder(2 * SIZE + bytes.length)
                        .addAll(0, EXTENTS)
                        .add(SIZE + patchOffset, patchLength, PATCH)
                        .add(2 * SIZE, bytes.length, Blake3.hash(bytes))
                        .build(),
                store);
    }

    @Test
    void version1KeepsItsLayout() throws IOException {
        PatchedManifest memory = new PatchedManifest(
                EXTENTS, Manifest.builder(SIZE).add(2 * PAGE, PAGE, PATCH).build());
        ChunkId golden = stored(2 * PAGE, PAGE, TRAILER);

        assertEquals(golden, memory.write(store));
        assertEquals(memory, PatchedManifest.read(golden, store));
    }

    @Test
    void memoryWithoutPatchesIsAPlainManifest() throws IOException {
        ChunkId plain = ManifestStore.write(EXTENTS, store);

        assertEquals(plain, PatchedManifest.of(EXTENTS).write(store));
        assertEquals(PatchedManifest.of(EXTENTS), PatchedManifest.read(plain, store));
    }

    @ParameterizedTest
    @CsvSource({"0, 4096", "12288, 4096", "8193, 4096", "4096, 8192", "4096, 1"})
    void patchThatIsNotOnePageOfAnExtentIsRejected(long offset, int length) throws IOException {
        ChunkId root = stored(offset, length, TRAILER);

        assertThrows(CorruptChunkException.class, () -> PatchedManifest.read(root, store));
    }

    @Test
    void unknownTrailersAreRejected() throws IOException {
        ChunkId newer = stored(PAGE, PAGE, TRAILER.replace("4d01", "4d02"));
        ChunkId foreign = stored(PAGE, PAGE, TRAILER.replace("5344", "5345"));

        assertThrows(UnsupportedVersionException.class, () -> PatchedManifest.read(newer, store));
        assertThrows(CorruptChunkException.class, () -> PatchedManifest.read(foreign, store));
    }
}
