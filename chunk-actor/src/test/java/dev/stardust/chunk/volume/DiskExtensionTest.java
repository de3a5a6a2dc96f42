package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DiskExtensionTest {
    private static final int BLOCK = DeltaVolume.BLOCK_BYTES;
    private static final long MIB = 1 << 20;

    @TempDir
    Path directory;

    private final Random random = new Random(1);

    /** The written blocks, by offset. */
    private final Map<Long, byte[]> written = new TreeMap<>();

    private DedupDisk work;
    private DiskExtension extension;

    @BeforeEach
    void open() throws IOException {
        work = new DedupDisk(directory);
        extension = new DiskExtension(work.store, new SharedMaps(work.store));
    }

    @AfterEach
    void close() throws IOException {
        work.close();
        Keyring.remove(directory);
    }

    private void write(long offset, int blocks) throws IOException {
        for (long at = offset; at < offset + (long) blocks * BLOCK; at += BLOCK) {
            written.put(at, Disks.random(random.nextLong(), BLOCK));
            Disks.write(work.disk, at, written.get(at));
        }
    }

    private byte[] expected(long offset) {
        return written.getOrDefault(
                offset,
                offset < work.image.length
                        ? Arrays.copyOfRange(work.image, (int) offset, (int) offset + BLOCK)
                        : new byte[BLOCK]);
    }

    private void check() throws IOException {
        DirtyBlocks toMigrate = work.disk.writtenBlocks();
        for (long offset : written.keySet()) {
            assertTrue(toMigrate.contains(offset / BLOCK), "block at " + offset);
            for (long at = offset; at <= offset + BLOCK && at + BLOCK <= work.disk.sizeBytes(); at += BLOCK) {
                assertArrayEquals(expected(at), Disks.read(work.disk, at, BLOCK), "block at " + at);
            }
        }
    }

    private void extend(long sizeBytes) throws IOException {
        extension.stage(work.files(), sizeBytes);
        work.disk.resizer().extend(sizeBytes);
        DiskRebase.finish(work.files().extents(), work.files().delta());
    }

    private void reopen() throws IOException {
        DiskRebase.finish(work.files().extents(), work.files().delta());
        work.reopen();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("soak")
    void keepsTheContentAmongAllOtherOperations(boolean encrypts) throws IOException {
        for (int step = 0; step < 60; step++) {
            if (encrypts && step == 20) {
                Keyring.add(directory, new DataKey(new byte[DataKey.BYTES]));
            }
            long sizeBytes = work.disk.sizeBytes();
            switch (random.nextInt(10)) {
                case 0 -> work.disk.freeze();
                case 1 -> work.disk.rebase(work.snapshot());
                case 2 -> work.snapshot(); // The node is killed before the rebase.
                case 3 -> reopen();
                case 4 -> {
                    write(random.nextLong(sizeBytes / MIB - 1) * MIB, 256);
                    assertTrue(work.deduplicate());
                }
                case 5 -> {
                    while (Keyring.of(directory).isPresent() && work.disk.encryptSome() && step % 2 == 0) {}
                }
                default -> {
                    // A small step leaves the new end of the data among the former map pages.
                    long larger =
                            (sizeBytes / BLOCK + 1 + (random.nextBoolean() ? 0 : random.nextInt(1 << 18))) * BLOCK;
                    extend(larger);
                    assertEquals(larger, work.disk.sizeBytes());
                    long formerEnd = sizeBytes / BLOCK * BLOCK;
                    assertArrayEquals(expected(formerEnd), Disks.read(work.disk, formerEnd, BLOCK));
                }
            }
            write((work.disk.sizeBytes() / BLOCK - 1) * BLOCK, 1);
            write(random.nextLong(work.disk.sizeBytes() / BLOCK) * BLOCK, 1);
            check();
        }
        reopen();
        check();
    }

    @Test
    void growsToTheLargestSizeWithoutCopyingOrTakingSpace() throws IOException {
        write(0, 1024);
        work.disk.flush();
        Path delta = work.files().delta();
        Object inode = Files.getAttribute(delta, "unix:ino");
        long allocated = DiskUsage.allocatedBytes(delta);

        extend(DeltaVolume.MAX_SIZE_BYTES);
        write(DeltaVolume.MAX_SIZE_BYTES - BLOCK, 1);
        reopen();

        check();
        assertEquals(inode, Files.getAttribute(delta, "unix:ino"));
        assertTrue(DiskUsage.allocatedBytes(delta) < allocated + 16 * BLOCK);
        assertThrows(IOException.class, () -> extension.stage(work.files(), DeltaVolume.MAX_SIZE_BYTES + MIB));
    }

    @Test
    void aCrashBeforeTheCommitLeavesTheFormerSizeAndOneAfterItTheNewSize() throws IOException {
        write(0, 8);
        work.disk.rebase(work.snapshot());
        write(MIB, 8);
        extension.stage(work.files(), 900 * MIB);
        work.disk.deltas().get(0).growFile(900 * MIB, DiskLayers.below(1, null));
        reopen();
        assertEquals(DedupDisk.BYTES, work.disk.sizeBytes());
        work.disk.rebase(work.snapshot());
        check();

        extension.stage(work.files(), 500 * MIB);
        extension.stage(work.files(), 700 * MIB); // A later request, which the worker never gets.
        work.disk.resizer().extend(500 * MIB);
        write(499 * MIB, 8);
        reopen();
        assertEquals(500 * MIB, work.disk.sizeBytes());
        check();
    }

    @Test
    void onlyAManifestThatAddsZerosIsStaged() throws IOException {
        Manifest image = work.manifest(work.files().extents());
        ChunkId padded = ManifestStore.write(image.sized(64 * MIB), work.store);
        ChunkId other = ManifestStore.write(Manifest.builder(64 * MIB).build(), work.store);

        assertEquals(OptionalLong.empty(), extension.stage(work.files(), other));
        assertEquals(OptionalLong.of(64 * MIB), extension.stage(work.files(), padded));
    }

    @Test
    void headerOfAGrownFileIsStableAndSurvivesATornWrite() throws IOException {
        Path file = directory.resolve("grown");
        ChunkId base = new ChunkId(1, 2, 3, 4);
        DeltaFormat.Header grown = new DeltaFormat.Header(MIB, ChunkId.ZERO, null).grown(200 * MIB, base);
        try (NativeFile raw = NativeFile.create(file)) {
            DeltaFormat.writeHeader(raw, grown);
        }
        ByteBuffer golden = ByteBuffer.allocate(BLOCK).order(ByteOrder.LITTLE_ENDIAN);
        golden.put(0, "SDDELTAV".getBytes(StandardCharsets.US_ASCII));
        golden.putInt(8, 4)
                .putInt(12, BLOCK)
                .putLong(16, 200 * MIB)
                .putInt(24, 2)
                .putInt(28, 1);
        golden.put(39, (byte) 1).put(47, (byte) 2).put(55, (byte) 3).put(63, (byte) 4);
        golden.putLong(96, 3 * BLOCK + 200 * MIB).putInt(508, 0xc57194cb);

        try (InputStream in = Files.newInputStream(file)) {
            assertEquals(
                    HexFormat.of().formatHex(golden.array(), 0, 512),
                    HexFormat.of().formatHex(in.readNBytes(512)));
        }
        assertEquals(5 * BLOCK + 200 * MIB, Files.size(file));
        assertEquals(grown, DeltaFormat.header(golden, file), "the other sectors do not count");
        golden.put(100, (byte) 1);
        assertThrows(CorruptChunkException.class, () -> DeltaFormat.header(golden, file));
    }
}
