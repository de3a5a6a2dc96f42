package dev.stardust.chunk.volume;

import static dev.stardust.chunk.volume.DedupDisk.BYTES;
import static dev.stardust.chunk.volume.DedupDisk.MIB;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.NativeFile;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskDeduplicationTest {
    private static final int SECTOR = 512;
    private static final int BLOCK = DeltaVolume.BLOCK_BYTES;

    @TempDir
    Path directory;

    private final Random random = new Random(1);
    private DedupDisk work;
    private byte[] expected;

    @BeforeEach
    void open() throws IOException {
        work = new DedupDisk(directory);
        expected = work.image.clone();
    }

    @AfterEach
    void close() throws IOException {
        work.close();
    }

    private void write(int offset, byte[] data) throws IOException {
        System.arraycopy(data, 0, expected, offset, data.length);
        Disks.write(work.disk, offset, data);
    }

    private void discard(int offset, int length) throws IOException {
        Arrays.fill(expected, offset, offset + length, (byte) 0);
        work.disk.zero(offset, length);
    }

    private void change(int maxBytes) throws IOException {
        int offset = random.nextInt(BYTES / SECTOR) * SECTOR;
        int length = Math.min(BYTES - offset, (1 + random.nextInt(maxBytes / SECTOR)) * SECTOR);
        switch (random.nextInt(5)) {
            case 0 -> discard(offset, length);
            case 1 -> write(offset, new byte[length]);
            default -> write(offset, Disks.random(random.nextLong(), length));
        }
    }

    /** Also checks the blocks that a migration would send. */
    private void check() throws IOException {
        assertArrayEquals(expected, Disks.readAll(work.disk));
        byte[] migrated = work.image.clone();
        work.disk.forEachWritten(block -> {
            int at = (int) block * BLOCK;
            System.arraycopy(expected, at, migrated, at, Math.min(BLOCK, BYTES - at));
        });
        assertArrayEquals(expected, migrated);
    }

    private Manifest overlay() throws IOException {
        return work.manifest(OverlayFiles.active(work.files()).orElseThrow().extents());
    }

    private void interfere() throws IOException {
        switch (random.nextInt(18)) {
            case 0 -> work.disk.freeze();
            case 1 -> work.disk.rebase(work.snapshot());
            case 2 -> work.snapshot(); // The node is killed before the rebase.
            case 3, 4 -> work.reopen();
            case 5 -> {
                int layer = work.disk.freeze();
                change(MIB);
                work.disk.thaw(layer);
            }
            case 6 -> {
                work.write(
                        DiskRebase.nextExtents(work.files()),
                        work.manifest(work.files().extents()));
                work.disk.resizer().grow();
            }
            default -> change(20_000);
        }
    }

    private void walk() throws IOException {
        int passes = 12;
        int committed = 0;
        for (int pass = 0; pass < passes; pass++) {
            change(3 * MIB);
            for (int i = 0; i < 20; i++) {
                change(20_000);
            }
            DedupBatch batch = work.select();
            change(20_000);
            work.seal(batch);
            interfere();
            committed += work.commit(batch) ? 1 : 0;
            check();
            interfere();
            check();
        }
        assertTrue(committed > passes / 4, committed + " passes were committed");
    }

    private List<DiskOrigin.Part> asTheGuestSeesIt() {
        DiskOrigin origin = new DiskOrigin(work.disk);
        List<DiskOrigin.Part> extents = new ArrayList<>();
        for (long at = 0; at < BYTES; at = extents.get(extents.size() - 1).end()) {
            extents.add(origin.describe(at));
        }
        return extents;
    }

    @Test
    void guestCannotSeeWhetherTheStoreHasWhatItWrote() throws IOException {
        write(MIB, Arrays.copyOfRange(work.image, 4 * MIB, 5 * MIB));
        write(2 * MIB, Disks.random(9, MIB));
        List<DiskOrigin.Part> before = asTheGuestSeesIt();

        assertTrue(work.deduplicate());
        assertEquals(before, asTheGuestSeesIt());

        work.disk.rebase(work.snapshot());
        for (DiskOrigin.Part extent : asTheGuestSeesIt()) {
            boolean written = extent.end() > MIB && extent.offset() < 3 * MIB;
            assertEquals(written, extent.written(), extent::toString);
        }
    }

    @Test
    void keepsTheContentWhateverInterruptsAPass() throws IOException {
        walk();
    }

    @Test
    void storesEqualWritesOnceAndListsOnlyThem() throws IOException {
        long before = work.store.stats().storedBytes();
        write(0, Disks.random(7, 2 * MIB));
        write(3 * MIB + BLOCK, Disks.random(7, 2 * MIB));
        assertTrue(work.deduplicate());
        assertEquals(2.0 * MIB, (double) (work.store.stats().storedBytes() - before), 20_000);
        assertEquals(4L * MIB, overlay().dataBytes());
        assertEquals(3L * BLOCK, work.usage().deltaBytes());
        assertEquals(List.of(), work.select().regions());
        check();
    }

    @Test
    void leavesRecentWritesInTheDelta() throws IOException {
        write(0, Disks.random(7, 3 * MIB));
        work.reopen();
        write(MIB, new byte[SECTOR]);
        assertEquals(
                List.of(0, 2),
                work.disk.deduplication().select(3_600_000, BYTES).regions());
    }

    @Test
    void releasesDiscardedChunksWithoutSpaceForNewData() throws IOException {
        write(0, Disks.random(7, 3 * MIB));
        assertTrue(work.deduplicate());
        discard(0, 3 * MIB);
        write(4 * MIB, Disks.random(8, MIB));
        assertTrue(work.commit(work.seal(work.disk.deduplication().select(0, 0))));
        assertEquals(0, overlay().count());
        assertEquals(1, OverlayFiles.all(work.files()).size());
        assertEquals(3L * MIB + BLOCK, work.usage().logicalBytes());
        work.reopen();
        check();
    }

    @Test
    void refusesADiskWhoseOverlayIsMissing() throws IOException {
        write(0, Disks.random(7, MIB));
        assertTrue(work.deduplicate());
        assertTrue(Files.exists(directory.resolve("disk-0.delta.0.1.active")));
        Files.delete(directory.resolve("disk-0.delta.0.1.extents"));
        assertThrows(NoSuchFileException.class, work::reopen);
        DiskLayers.clear(directory);
        work.reopen();
        assertArrayEquals(work.image, Disks.readAll(work.disk));
    }

    @Test
    void aLargeDeltaStoresOnlyTheMapPagesThatItUses() throws IOException {
        Volume zeros = ManifestVolume.of(Manifest.builder(10L << 30).build(), work.store);
        Path file = directory.resolve("large");
        byte[] data = Disks.random(7, BLOCK);
        try (DeltaVolume delta = DeltaVolume.open(file, zeros, Disks.BASE_ID)) {
            Disks.write(delta, 9L << 30, data);
        }
        try (DeltaVolume delta = DeltaVolume.open(file, zeros, Disks.BASE_ID);
                NativeFile stored = NativeFile.openRead(file);
                InputStream header = Files.newInputStream(file)) {
            assertArrayEquals(data, Disks.read(delta, 9L << 30, BLOCK));
            assertEquals(6L * BLOCK, stored.dataBytes());
            assertEquals(
                    "534444454c5441560300000000100000000000800200000051000000",
                    HexFormat.of().formatHex(header.readNBytes(28)));
        }
    }

    /** Rewrites one MiB after another while it deduplicates, and prints the number of each flushed write. */
    static final class Victim {
        private Victim() {}

        public static void main(String[] args) throws IOException {
            DedupDisk work = new DedupDisk(Path.of(args[0]));
            for (int n = Integer.parseInt(args[1]); !System.out.checkError(); n++) {
                DedupBatch batch = work.seal(work.select());
                Disks.write(work.disk, offset(n), Disks.random(n, MIB));
                work.disk.flush();
                System.out.println("flushed " + n);
                work.commit(batch);
            }
        }

        static int offset(int write) {
            return write * 700 % 1_279 * BLOCK;
        }
    }

    @Test
    @Tag("soak")
    void aKillAtAnyStepLosesNoFlushedWriteAndLeaksNoSpace() throws Exception {
        int next = 1;
        for (int kill = 0; kill < 30; kill++) {
            work.close();
            List<String> command = new ArrayList<>(List.of(System.getProperty("java.home") + "/bin/java"));
            command.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
            command.addAll(List.of(
                    "-cp",
                    System.getProperty("java.class.path"),
                    Victim.class.getName(),
                    directory.toString(),
                    "" + next));
            Process victim = new ProcessBuilder(command)
                    .redirectError(ProcessBuilder.Redirect.INHERIT)
                    .start();
            int last = next + 3;
            try (BufferedReader lines = victim.inputReader(StandardCharsets.UTF_8)) {
                for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                    if (line.equals("flushed " + last)) {
                        LockSupport.parkNanos(random.nextInt(1_000_000 << kill % 6));
                        victim.toHandle().destroyForcibly();
                    }
                    if (line.equals("flushed " + next)) {
                        System.arraycopy(Disks.random(next, MIB), 0, expected, Victim.offset(next), MIB);
                        next++;
                    }
                }
            }
            assertEquals(137, victim.waitFor());
            work = new DedupDisk(directory);
            write(Victim.offset(next), Disks.random(next, MIB)); // This write may have been torn.
            check();
            assertTrue(work.deduplicate());
            assertEquals(3L * BLOCK, work.usage().deltaBytes());
            assertEquals(1, OverlayFiles.all(work.files()).size());
        }
    }
}
