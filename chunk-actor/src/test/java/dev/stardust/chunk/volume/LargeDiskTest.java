package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.SegmentReader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A disk of several TiB whose first 4 GiB repeat a few chunks. It is read through its maps, as a worker does. */
class LargeDiskTest {
    private static final int CHUNK = 1 << 16;
    private static final int EXTENTS = 1 << 16;
    private static final long SIZE = 4L << 40;
    private static final int KINDS = 7;

    @TempDir
    private Path directory;

    private ChunkStore store;
    private SegmentReader segments;
    private SharedMaps maps;
    private Manifest image;
    private ChunkId root;
    private MachineDisk disk;

    @BeforeEach
    void createDisk() throws IOException {
        store = ChunkStore.open(directory.resolve("segments"));
        segments = new SegmentReader(store.directory(), store.uuid());
        maps = new SharedMaps(store);
        List<ChunkId> ids = new ArrayList<>();
        for (int kind = 0; kind < KINDS; kind++) {
            ids.add(store.put(ByteBuffer.wrap(content(kind))));
        }
        Manifest.Builder all = Manifest.builder(SIZE);
        for (int i = 0; i < EXTENTS; i++) {
            all.add((long) i * CHUNK, CHUNK, ids.get(i % KINDS));
        }
        image = all.build();
        root = ManifestStore.write(image, store);
        maps.link(directory.resolve("extents"), image, root);
        disk = open(files(), MachineDisk.Use.WRITE);
    }

    @AfterEach
    void close() throws IOException {
        disk.close();
        segments.close();
        store.close();
    }

    private static byte[] content(int extent) {
        return Disks.random(extent % KINDS, CHUNK);
    }

    private DiskLayers files() throws IOException {
        return DiskLayers.of(directory.resolve("extents"), directory.resolve("delta"));
    }

    private MachineDisk open(DiskLayers layers, MachineDisk.Use use) throws IOException {
        return MachineDisk.open(
                layers, MachineDisk.BaseLayer.withOverlays(map -> ManifestVolume.of(map, segments)), use);
    }

    private Set<Path> parts() throws IOException {
        try (Stream<Path> files = Files.list(store.directory().resolve("maps/parts"))) {
            return files.collect(Collectors.toSet());
        }
    }

    private ChunkId snapshot() throws IOException {
        int layer = disk.freeze();
        disk.flush();
        DiskLayers frozen = files().below(layer);
        Manifest before = ExtentMap.open(frozen.extents(frozen.ground())).readManifest(store);
        ChunkId next;
        try (MachineDisk old = open(frozen, MachineDisk.Use.FROZEN)) {
            next = ManifestStore.writeChanges(old.seal(before, store, 1), before, store);
        }
        maps.link(frozen.extents(layer), ManifestStore.read(next, store), next);
        disk.rebase(layer);
        return next;
    }

    private void assertImageAt(int... extents) throws IOException {
        for (int extent : extents) {
            assertArrayEquals(content(extent), Disks.read(disk, (long) extent * CHUNK, CHUNK), "extent " + extent);
        }
    }

    @Test
    void aSnapshotAddsOnlyThePartsThatHaveChanged() throws IOException {
        Set<Path> before = parts();
        byte[] data = Disks.random(99, 3 * 4096);
        Disks.write(disk, CHUNK - 4096, data);
        Disks.write(disk, SIZE - data.length, data);

        ChunkId next = snapshot();

        assertEquals(4, before.size());
        assertEquals(before.size() + 2, parts().size());
        assertArrayEquals(data, Disks.read(disk, CHUNK - 4096, data.length));
        assertArrayEquals(data, Disks.read(disk, SIZE - data.length, data.length));
        assertArrayEquals(Arrays.copyOf(content(0), 4096), Disks.read(disk, 0, 4096));
        assertImageAt(2, 1636, 1637, 18_006, 18_007, EXTENTS - 1);

        Path held = Files.createDirectory(directory.resolve("snapshot")).resolve("extents");
        SharedMaps.hold(held, files().extents());
        maps.retain(Set.of(next));
        maps.retain(Set.of(next));
        assertEquals(image.id(0), ExtentMap.open(held).id(0));
        Files.delete(held.resolveSibling("held-extents"));
        for (int pass = 0; pass < 3; pass++) {
            maps.retain(Set.of(next));
        }
        assertEquals(before.size(), parts().size());
        assertFalse(Files.exists(held));
    }

    @Test
    void growsToTheLargestSizeWithoutCopyingItsChunks() throws IOException {
        byte[] data = Disks.random(99, 4096);
        Disks.write(disk, SIZE - 4096, data);
        Manifest larger = image.sized(DeltaVolume.MAX_SIZE_BYTES);
        maps.writeNext(DiskRebase.nextExtents(files()), larger, ManifestStore.write(larger, store));

        disk.resizer().grow();
        DiskRebase.settle(files());
        Disks.write(disk, DeltaVolume.MAX_SIZE_BYTES - 4096, data);
        disk.close();
        disk = open(files(), MachineDisk.Use.WRITE);

        assertEquals(2, disk.transfer().blocksBeyond(null).count());
        assertArrayEquals(data, Disks.read(disk, SIZE - 4096, 4096));
        assertArrayEquals(data, Disks.read(disk, (8L << 40) - 4096, 4096));
        assertImageAt(0, EXTENTS - 1);
    }

    @Test
    void discardingTheEmptyPartTakesNoSpace() throws IOException {
        long end = (long) EXTENTS * CHUNK;
        disk.zero(end - CHUNK, SIZE - end + CHUNK);
        disk.flush();

        assertTrue(DiskUsage.allocatedBytes(files().delta()) < 1 << 20);
        assertEquals(EXTENTS - 1, ManifestStore.read(snapshot(), store).count());
        assertArrayEquals(new byte[CHUNK], Disks.read(disk, end - CHUNK, CHUNK));
    }

    @Test
    void aLostPartFailsItsReadsUntilTheNextStartReplacesIt() throws IOException {
        ExtentMap map = ExtentMap.open(files().extents());
        Files.delete(store.directory()
                .resolve("maps/parts")
                .resolve(map.parts().get(0).id().hex()));

        assertThrows(IOException.class, () -> Disks.read(disk, 0, 4096));
        assertImageAt(EXTENTS - 1);
        maps.link(files().extents(), image, root);
        assertImageAt(0);
    }

    @Test
    void allPartsFollowAChunkThatLeavesAndReturns() throws IOException {
        ExtentMap map = ExtentMap.open(files().extents());
        assertTrue(maps.missing(map).isEmpty());

        store.mover().evict(List.of(image.id(1)), maps::redirect);
        assertEquals((EXTENTS + KINDS - 2) / KINDS, maps.missing(map).cardinality());
        assertThrows(ChunksAwaitedException.class, () -> Disks.read(disk, (1 + 9_000L * KINDS) * CHUNK, 4096));

        maps.redirect(Set.of(store.put(ByteBuffer.wrap(content(1)))));
        assertImageAt(1, 1 + 9_000 * KINDS);
    }
}
