package dev.stardust.migration.disk;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class BlockReceiverTest {
    private static final int BLOCK = DeltaVolume.BLOCK_BYTES;
    private static final int BLOCKS = 200;

    /** The last block is short. */
    private static final int BYTES = BLOCKS * BLOCK - 512;

    @TempDir
    Path directory;

    private MachineDisk emptyDisk(ChunkStore store, String name) throws IOException {
        Manifest zeros = Manifest.builder(BYTES).build();
        ChunkId root = ManifestStore.write(zeros, store);
        Path extents = directory.resolve(name + ".extents");
        ExtentMap.write(extents, zeros, root, store);
        return MachineDisk.open(
                DiskLayers.of(extents, directory.resolve(name + ".delta")),
                MachineDisk.BaseLayer.of(store),
                MachineDisk.Use.WRITE);
    }

    @Test
    void theDisksHaveAllBlocksAndHolesAtTheEndOfEachRound() throws IOException {
        Random random = new Random(1);
        byte[][] expected = new byte[2][BLOCKS * BLOCK];
        NativeBuffer buffer = new NativeBuffer(BYTES);
        try (ChunkStore store = ChunkStore.open(directory.resolve("store"));
                MachineDisk first = emptyDisk(store, "first");
                MachineDisk second = emptyDisk(store, "second")) {
            MachineDisk[] disks = {first, second};
            BlockReceiver receiver = new BlockReceiver(disks);
            for (int round = 0; round < 20; round++) {
                int disk = 0;
                int block = random.nextInt(BLOCKS);
                for (int step = 0; step < 300; step++, block = (block + 1) % BLOCKS) {
                    byte[] content = new byte[BLOCK];
                    int event = random.nextInt(300);
                    if (event == 0) {
                        disk = 1 - disk;
                    } else if (event == 1) {
                        block = random.nextInt(BLOCKS);
                    } else if (event == 2 && block > 0) {
                        receiver.hole(disk, block - 1, 1);
                        Arrays.fill(expected[disk], (block - 1) * BLOCK, block * BLOCK, (byte) 0);
                    }
                    if (event != 3) {
                        random.nextBytes(content);
                    }
                    buffer.buffer().put(0, content);
                    receiver.block(disk, block, buffer.address());
                    System.arraycopy(content, 0, expected[disk], block * BLOCK, BLOCK);
                }
                receiver.endRound();
                for (int i = 0; i < disks.length; i++) {
                    byte[] found = new byte[BYTES];
                    disks[i].read(0, buffer.address(), BYTES);
                    buffer.buffer().get(0, found);
                    assertArrayEquals(Arrays.copyOf(expected[i], BYTES), found, "disk " + i + ", round " + round);
                }
            }
        }
    }
}
