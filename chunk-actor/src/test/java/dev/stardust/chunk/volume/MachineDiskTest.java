package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.MachineDisk.Use;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;

class MachineDiskTest {
    private static final int SECTOR = 512;
    private static final int SECTORS = 8 * 70;

    /** A disk, its store and its expected content. */
    private static final class Work implements AutoCloseable {
        final Path directory;
        final ChunkStore store;
        final byte[] began;
        final byte[] bytes;
        final Random random;
        MachineDisk disk;

        Work(long seed) throws IOException {
            directory = Files.createTempDirectory("machine-disk");
            store = ChunkStore.open(directory.resolve("segments"));
            random = new Random(seed);
            bytes = Disks.random(seed, SECTORS * SECTOR);
            began = bytes.clone();
            Path raw = Files.write(directory.resolve("raw"), bytes);
            ImportResult image = new ImageImporter(store).importImage(raw, (done, total) -> {});
            ExtentMap.write(files().extents(), image.manifest(), image.root(), store);
            disk = open(files(), Use.WRITE);
        }

        DiskLayers files() throws IOException {
            return DiskLayers.of(directory.resolve("disk-0.extents"), directory.resolve("disk-0.delta"));
        }

        MachineDisk open(DiskLayers files, Use use) throws IOException {
            return MachineDisk.open(
                    files, map -> ManifestVolume.of(ManifestStore.read(map.manifest(), store), store), use);
        }

        void write() throws IOException {
            int first = random.nextInt(SECTORS);
            int count = 1 + random.nextInt(Math.min(30, SECTORS - first));
            boolean zero = random.nextInt(3) == 0;
            byte[] data = zero ? new byte[count * SECTOR] : Disks.random(random.nextLong(), count * SECTOR);
            System.arraycopy(data, 0, bytes, first * SECTOR, data.length);
            if (zero) {
                disk.zero((long) first * SECTOR, data.length);
            } else {
                Disks.write(disk, (long) first * SECTOR, data);
            }
        }

        /** Freezes the disk and seals the frozen layers into chunks, while writes continue. */
        int seal() throws IOException {
            int layer = disk.freeze();
            byte[] then = bytes.clone();
            write();
            disk.flush();
            try (MachineDisk old = open(files().below(layer), Use.FROZEN)) {
                assertArrayEquals(then, Disks.readAll(old));
            }
            return sealed(layer);
        }

        int sealed(int layer) throws IOException {
            disk.flush();
            DiskLayers frozen = files().below(layer);
            ChunkId below = ExtentMap.open(frozen.extents(frozen.ground())).manifest();
            Manifest sealed;
            try (MachineDisk old = open(frozen, Use.FROZEN)) {
                sealed = old.seal(ManifestStore.read(below, store), store, 1);
            }
            ChunkId root = ManifestStore.write(sealed, store);
            store.sync();
            ExtentMap.write(frozen.extents(layer), sealed, root, store);
            return layer;
        }

        /** Freezes the disk and then undoes the freeze. */
        void thaw() throws IOException {
            int layer = disk.freeze();
            write();
            write();
            disk.thaw(layer);
            assertFalse(Files.exists(files().delta(layer)));
        }

        void reopen() throws IOException {
            disk.close();
            disk = open(files(), Use.WRITE);
        }

        void check() throws IOException {
            assertArrayEquals(bytes, Disks.readAll(disk));
            Set<Long> written = new TreeSet<>();
            disk.forEachWritten(written::add);
            for (int b = 0; b * DeltaVolume.BLOCK_BYTES < bytes.length; b++) {
                int from = b * DeltaVolume.BLOCK_BYTES;
                int to = Math.min(bytes.length, from + DeltaVolume.BLOCK_BYTES);
                assertTrue(written.contains((long) b) || Arrays.equals(bytes, from, to, began, from, to), "block " + b);
            }
        }

        @Override
        public void close() throws IOException {
            disk.close();
            store.close();
            try (var all = Files.walk(directory)) {
                for (Path file : all.sorted((a, b) -> b.compareTo(a)).toList()) {
                    Files.delete(file);
                }
            }
        }
    }

    @Property(tries = 8, seed = "1")
    void keepsItsContentThroughRandomLayerOperations(@ForAll long seed) throws IOException {
        try (Work work = new Work(seed)) {
            for (int step = 0; step < 40; step++) {
                switch (work.random.nextInt(10)) {
                    case 0 -> work.disk.freeze();
                    case 1 -> work.disk.rebase(work.seal());
                    case 2 -> work.seal(); // Simulates a crash between sealing and rebasing.
                    case 3 -> work.reopen();
                    case 4 -> work.thaw();
                    default -> work.write();
                }
                work.check();
            }
        }
    }

    @Property(tries = 8, seed = "1")
    void aDiskGrowsAndKeepsItsContentAlsoAfterACrash(@ForAll long seed, @ForAll boolean crashes) throws IOException {
        try (Work work = new Work(seed)) {
            for (int step = 0; step < 12; step++) {
                switch (work.random.nextInt(6)) {
                    case 0 -> work.disk.freeze();
                    case 1 -> work.disk.rebase(work.seal());
                    default -> work.write();
                }
            }
            // After a cached boot the disk does not start from the manifest that grows.
            byte[] other = work.began.clone();
            Arrays.fill(other, 70_000, 90_000, (byte) 7);
            Manifest image = new ImageImporter(work.store)
                    .importImage(Files.write(work.directory.resolve("other"), other), (done, total) -> {})
                    .manifest();
            ChunkId larger = ManifestStore.write(image.sized(2L * other.length), work.store);
            DiskLayers files = work.files();
            assertThrows(
                    IOException.class,
                    () -> DiskRebase.onto(files, larger, work.store, new SharedMaps(work.store)),
                    "it is in use");
            work.disk.close();

            if (crashes) {
                DiskRebase.prepare(files, larger, work.store, new SharedMaps(work.store));
                Files.move(
                        files.extents().resolveSibling("disk-0.extents.next"),
                        files.extents(),
                        StandardCopyOption.ATOMIC_MOVE);
                DiskRebase.finish(files.extents(), files.delta());
            } else {
                DiskRebase.onto(files, larger, work.store, new SharedMaps(work.store));
            }
            assertEquals(new DiskLayers(files.extents(), files.delta(), 0, 0), work.files());
            ChunkId smaller = ManifestStore.write(image, work.store);
            assertThrows(
                    IOException.class,
                    () -> DiskRebase.onto(work.files(), smaller, work.store, new SharedMaps(work.store)));
            work.disk = work.open(work.files(), Use.WRITE);
            assertArrayEquals(Arrays.copyOf(work.bytes, 2 * other.length), Disks.readAll(work.disk));
        }
    }

    @Property
    void theNextSnapshotDoesNotNeedTheSpaceOfTheLastToBeFree(@ForAll boolean byClosing) throws IOException {
        try (Work work = new Work(1);
                NativeFile first = NativeFile.openRead(work.files().delta(0))) {
            long data = DeltaFormat.dataPosition(work.bytes.length);
            Disks.write(work.disk, 0, work.bytes);
            work.disk.rebaseKeepingSpace(work.seal());
            work.disk.rebaseKeepingSpace(work.seal());
            assertEquals(data, first.nextData(data));
            if (byClosing) {
                work.disk.close();
            } else {
                work.disk.freeSpace();
            }
            assertEquals(first.size(), first.nextData(data));
            work.reopen();
            work.check();
        }
    }

    @Property(tries = 1, seed = "1")
    void rebasingDeletesTheSealedLayers() throws IOException {
        try (Work work = new Work(1)) {
            work.write();
            work.disk.freeze();
            work.write();
            int layer = work.seal();
            DiskLayers files = work.files();
            assertEquals(2, layer);
            assertTrue(Files.exists(files.delta(1)));
            work.disk.rebase(layer);
            assertFalse(Files.exists(files.delta(1)));
            assertEquals(new DiskLayers(files.extents(), files.delta(), 2, 2), work.files());
            assertThrows(IllegalArgumentException.class, () -> work.disk.rebase(layer));
            work.check();

            work.disk.close();
            Path first = Files.move(files.delta(0), work.directory.resolve("first"));
            for (Use use : Use.values()) {
                assertThrows(CorruptChunkException.class, () -> work.open(work.files(), use));
            }
            Files.move(first, files.delta(0));
            DiskLayers.clear(work.directory);
            assertEquals(new DiskLayers(files.extents(), files.delta(), 0, 0), work.files());
            work.disk = work.open(work.files(), Use.WRITE);
            assertArrayEquals(work.began, Disks.readAll(work.disk));
        }
    }

    @Property(tries = 1, seed = "1")
    void tracksDirtyBlocksAcrossAFreeze() throws IOException {
        try (Work work = new Work(2)) {
            work.disk.startTracking();
            Disks.write(work.disk, 0, new byte[SECTOR]);
            work.disk.freeze();
            Disks.write(work.disk, 3 * DeltaVolume.BLOCK_BYTES, new byte[SECTOR]);
            List<Long> blocks = new ArrayList<>();
            work.disk.drainDirty(blocks::add);
            assertEquals(List.of(0L, 3L), blocks);
            work.disk.stopTracking();
        }
    }

    @Property(tries = 1, seed = "1")
    void concurrentReadsAreUnaffectedByLayerChanges() throws Exception {
        try (Work work = new Work(5)) {
            work.write();
            byte[] first = Disks.read(work.disk, 0, SECTOR);
            AtomicBoolean over = new AtomicBoolean();
            CompletableFuture<Long> reader = CompletableFuture.supplyAsync(() -> {
                long reads = 0;
                for (; !over.get(); reads++) {
                    try {
                        assertArrayEquals(first, Disks.read(work.disk, 0, SECTOR));
                    } catch (IOException e) {
                        throw new UncheckedIOException(e);
                    }
                }
                return reads;
            });
            for (int i = 0; i < 60 && !reader.isDone(); i++) {
                int layer = work.disk.freeze();
                Disks.write(work.disk, 0, first);
                if (i % 3 == 0) {
                    work.disk.rebase(work.sealed(layer));
                } else {
                    work.disk.thaw(layer);
                }
            }
            over.set(true);
            assertTrue(reader.get(60, TimeUnit.SECONDS) > 0);
        }
    }

    /** A new layer must ignore an extent map that an earlier disk left behind. */
    @Property(tries = 1, seed = "1")
    void ignoresAStaleExtentMap() throws IOException {
        try (Work work = new Work(4)) {
            work.write();
            int layer = work.seal();
            byte[] map = Files.readAllBytes(work.files().extents(layer));
            work.disk.close();
            DiskLayers.clear(work.directory);
            Files.write(work.files().extents(layer), map);
            System.arraycopy(work.began, 0, work.bytes, 0, work.bytes.length);
            work.disk = work.open(work.files(), Use.WRITE);
            work.write();
            assertEquals(layer, work.disk.freeze());
            work.reopen();
            work.check();
        }
    }

    @Property(tries = 1, seed = "1")
    void allowsOneWriterAndRequiresAllLayers() throws IOException {
        try (Work work = new Work(3)) {
            work.write();
            work.disk.freeze();
            work.disk.freeze();
            assertThrows(IOException.class, () -> work.open(work.files(), Use.WRITE));
            assertThrows(IOException.class, () -> work.open(work.files(), Use.READ));
            work.disk.close();
            try (MachineDisk one = work.open(work.files(), Use.READ);
                    MachineDisk other = work.open(work.files(), Use.READ)) {
                assertArrayEquals(work.bytes, Disks.readAll(one));
                assertArrayEquals(work.bytes, Disks.readAll(other));
                assertThrows(IOException.class, () -> Disks.write(one, 0, new byte[SECTOR]));
            }
            Path lost = work.files().delta(1);
            Files.move(lost, work.directory.resolve("away"));
            CorruptChunkException missing =
                    assertThrows(CorruptChunkException.class, () -> work.open(work.files(), Use.WRITE));
            assertTrue(missing.getMessage().contains("disk-0.delta.1"), missing.getMessage());
            Files.move(work.directory.resolve("away"), lost);
            work.disk = work.open(work.files(), Use.WRITE);
        }
    }

    @Property(tries = 8, seed = "1")
    void aDiskGrowsWhileItIsWritten(@ForAll long seed) throws Exception {
        try (Work work = new Work(seed)) {
            work.write();
            work.disk.rebase(work.seal());
            work.disk.freeze();
            work.disk.prepareFreeze();
            byte[] other = work.began.clone();
            Arrays.fill(other, 70_000, 90_000, (byte) 7);
            Manifest larger = new ImageImporter(work.store)
                    .importImage(Files.write(work.directory.resolve("other"), other), (done, total) -> {})
                    .manifest()
                    .sized(2L * other.length);
            ExtentMap.write(
                    DiskRebase.nextExtents(work.files()), larger, ManifestStore.write(larger, work.store), work.store);

            FutureTask<Void> growth = new FutureTask<>(() -> {
                work.disk.resizer().grow();
                return null;
            });
            new Thread(growth).start();
            while (!growth.isDone() && work.disk.sizeBytes() == other.length) {
                work.write();
                Thread.sleep(1);
            }
            growth.get();

            byte[] expected = Arrays.copyOf(work.bytes, 2 * other.length);
            Disks.write(work.disk, other.length, other);
            System.arraycopy(other, 0, expected, other.length, other.length);
            assertArrayEquals(expected, Disks.readAll(work.disk));
            assertEquals(1, work.disk.freeze());
            work.disk.rebase(work.sealed(1));
            work.reopen();
            assertArrayEquals(expected, Disks.readAll(work.disk));
        }
    }
}
