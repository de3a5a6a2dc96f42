package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Copies a disk again and again while it is written, deduplicated and snapshotted, each time onto the previous copy. */
class DiskSeedTest {
    private static final int BLOCK = DeltaVolume.BLOCK_BYTES;

    @TempDir
    Path dir;

    private final Random random = new Random(5);
    private DedupDisk source;
    private DiskSeed seed;

    @BeforeEach
    void open() throws IOException {
        source = new DedupDisk(Files.createDirectory(dir.resolve("source")));
        seed = new DiskSeed(new SharedMaps(source.store), source.store);
    }

    @AfterEach
    void close() throws IOException {
        source.close();
    }

    private void change() throws IOException {
        int offset = random.nextInt(DedupDisk.BYTES / 512) * 512;
        int length = Math.min(DedupDisk.BYTES - offset, (1 + random.nextInt(4000)) * 512);
        switch (random.nextInt(6)) {
            case 0 -> source.disk.zero(offset, length);
            case 1 -> source.disk.rebase(source.snapshot());
            case 2 -> source.deduplicate();
            default -> Disks.write(source.disk, offset, Disks.random(random.nextLong(), length));
        }
    }

    private DiskLayers newCopy(String name, DiskChunks chunks) throws IOException {
        Path directory = Files.createDirectory(dir.resolve(name));
        Path extents = Files.copy(source.files().extents(), directory.resolve("disk-0.extents"));
        return seed.addChunks(DiskLayers.of(extents, directory.resolve("disk-0.delta")), chunks);
    }

    /** Returns the number of blocks that had to be sent. */
    private int complete(MachineDisk copy, DiskChunks chunks) throws IOException {
        DirtyBlocks wanted = source.disk.transfer().blocksBeyond(chunks);
        DirtyBlocks present = copy.transfer().deltaBlocks();
        NativeBuffer ours = new NativeBuffer(BLOCK);
        NativeBuffer theirs = new NativeBuffer(BLOCK);
        int sent = 0;
        for (long block = wanted.next(0); block < wanted.size(); block = wanted.next(block + 1)) {
            source.disk.transfer().read(block, 1, ours.address());
            copy.transfer().read(block, 1, theirs.address());
            if (!present.contains(block) || !ours.buffer().equals(theirs.buffer())) {
                copy.writeBlock(block, ours.address());
                sent++;
            }
            present.removeRange(block, block + 1);
        }
        copy.transfer().revert(present);
        return sent;
    }

    @Test
    void holesMustBeSentButDoNotCountAsData() throws IOException {
        source.disk.zero(0, 1000L * BLOCK);
        Disks.write(source.disk, 16 * BLOCK, Disks.random(1, 32 * BLOCK));
        DiskTransfer transfer = source.disk.transfer();
        DirtyBlocks blocks = transfer.blocksBeyond(transfer.chunks());
        assertEquals(1000, blocks.count());
        assertEquals(32, transfer.countData(blocks));
        blocks.removeRange(20, 30);
        assertEquals(22, transfer.countData(blocks));
    }

    @Test
    void aCopyIsEqualWhateverItStartedFrom() throws IOException {
        Path earlier = null;
        for (int move = 0; move < 20; move++) {
            change();
            DiskChunks offered = source.disk.transfer().chunks();
            DiskChunks chunks = move % 3 == 2 ? offered.withoutOverlay() : offered;
            DiskLayers files = newCopy("copy-" + move, chunks);
            if (earlier != null) {
                seed.adopt(files, earlier);
            }
            change(); // The chunks may be outdated when the blocks are sent.
            try (MachineDisk copy = source.open(DiskLayers.of(files.extents(), files.delta()), MachineDisk.Use.WRITE)) {
                complete(copy, chunks);
                byte[] content = Disks.readAll(copy);
                assertArrayEquals(Disks.readAll(source.disk), content, "move " + move);
                byte[] onward = source.image.clone();
                copy.forEachWritten(block -> {
                    int at = (int) block * BLOCK;
                    System.arraycopy(content, at, onward, at, Math.min(BLOCK, content.length - at));
                });
                assertArrayEquals(content, onward, "the copy knows its written blocks after move " + move);
            }
            earlier = files.delta(files.top());
        }
    }

    @Test
    void aCopyWithoutTheOverlayGetsItsBlocksButNotThoseOfASnapshot() throws IOException {
        Disks.write(source.disk, 3 * DedupDisk.MIB, Disks.random(1, 10 * BLOCK));
        source.disk.rebase(source.snapshot());
        Disks.write(source.disk, 0, Disks.random(2, 2 * DedupDisk.MIB));
        assertTrue(source.deduplicate());
        DiskChunks chunks = source.disk.transfer().chunks().withoutOverlay();
        try (MachineDisk copy = source.open(newCopy("copy", chunks), MachineDisk.Use.WRITE)) {
            assertEquals(2 * DedupDisk.MIB / BLOCK, complete(copy, chunks));
            assertArrayEquals(Disks.readAll(source.disk), Disks.readAll(copy));
        }
    }

    @Test
    void onlyBlocksThatAreNeitherChunksNorKeptAreSent() throws IOException {
        Disks.write(source.disk, 0, Disks.random(1, 2 * DedupDisk.MIB));
        assertTrue(source.deduplicate());
        Disks.write(source.disk, 3 * DedupDisk.MIB, Disks.random(2, 10 * BLOCK));
        DiskChunks chunks = source.disk.transfer().chunks();
        DiskLayers first = newCopy("first", chunks);
        try (MachineDisk copy = source.open(first, MachineDisk.Use.WRITE)) {
            assertEquals(10, complete(copy, chunks));
        }
        Disks.write(source.disk, 3 * DedupDisk.MIB, Disks.random(3, BLOCK));
        DiskLayers second = newCopy("second", chunks);
        seed.adopt(second, first.delta());
        try (MachineDisk copy = source.open(second, MachineDisk.Use.WRITE)) {
            assertEquals(1, complete(copy, chunks));
            assertArrayEquals(Disks.readAll(source.disk), Disks.readAll(copy));
        }
    }

    @Test
    void aDamagedKeptFileLeavesTheDiskUsable() throws IOException {
        DiskLayers files = newCopy("copy", source.disk.transfer().chunks());
        Path damaged = Files.write(dir.resolve("damaged"), Disks.random(4, 3 * BLOCK));
        assertThrows(IOException.class, () -> seed.adopt(files, damaged));
        try (MachineDisk copy = source.open(files, MachineDisk.Use.WRITE)) {
            assertArrayEquals(source.image, Disks.readAll(copy));
        }
    }
}
