package dev.stardust.vm.worker.disk;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.tier.memory.MappedChunks;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.DiskExtent;
import dev.stardust.hypervisor.virtio.blk.DiskExtent.Kind;
import dev.stardust.vm.worker.protocol.MissedExtents;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class VolumeContentTest {
    private static final int MIB = 1 << 20;

    @TempDir
    Path data;

    private final byte[] image = new byte[3 * MIB];
    private final BlockingQueue<Map.Entry<String, Object>> events = new LinkedBlockingQueue<>();
    private DiskOpener opener;
    private VolumeBlockBackend disk;
    private VolumeContent content;
    private long nowNs;

    @BeforeEach
    void open() throws IOException {
        new Random(7).nextBytes(image);
        Arrays.fill(image, MIB, 3 * MIB, (byte) 0);
        DiskImages.make(data.resolve("segments"), image, data.resolve("extents"));
        opener = new DiskOpener(data.resolve("segments"));
        disk = opener.open(data.resolve("extents"), data.resolve("delta"), false);
        content =
                new VolumeContent(disk.volume(), data, (name, body) -> events.add(Map.entry(name, body)), () -> nowNs);
    }

    @AfterEach
    void close() throws IOException {
        disk.close();
        opener.close();
    }

    private MappedMemory mapAndVerify(DiskExtent chunk) throws IOException {
        int fd = content.open(chunk);
        MappedMemory mapping = MappedMemory.readOnly(fd, DiskExtent.MAX_CHUNK_BYTES);
        Libc.C.close(fd);
        assertEquals(
                Blake3.hash(image, (int) chunk.offset(), chunk.length()),
                Blake3.hash(mapping.address(), chunk.length()));
        assertTrue(
                NativeBuffer.isZero(mapping.address() + chunk.length(), DiskExtent.MAX_CHUNK_BYTES - chunk.length()));
        return mapping;
    }

    private void assertEvent(String name, int... extents) throws InterruptedException {
        Map.Entry<String, Object> event = events.take();
        assertEquals(name, event.getKey());
        assertArrayEquals(extents, ((MissedExtents) event.getValue()).extents());
    }

    @Test
    void writesMakeChunksAndHolesPrivate() throws IOException {
        int length = content.describe(0).length();
        disk.writeZeroes(512, 512);
        disk.writeZeroes(2 * MIB, 4096);
        ((MachineDisk) disk.volume()).freeze();
        disk.writeZeroes(2 * MIB + 4096, 4096);

        assertEquals(new DiskExtent(Kind.PRIVATE, 0, length, ChunkId.ZERO.hex()), content.describe(length - 1));
        assertEquals(Kind.SHARED, content.describe(length).kind());
        assertEquals(
                new DiskExtent(Kind.HOLE, 2 * MIB - 512, 512, ChunkId.ZERO.hex()), content.describe(2 * MIB - 512));
        assertEquals(new DiskExtent(Kind.PRIVATE, 2 * MIB, 8192, ChunkId.ZERO.hex()), content.describe(2 * MIB));
    }

    @Test
    void prefetchRequestsTheChunksOfItsRange() throws InterruptedException {
        content.prefetch(2 * MIB, MIB);
        content.prefetch(content.describe(0).end() - 1, 2);
        assertEvent(MissedExtents.PREFETCH, 0, 1);
    }

    @Test
    void nodeKeepsAChunkFileWhileItIsMapped() throws Exception {
        DiskExtent chunk = content.describe(0);
        Path file = data.resolve(MappedChunks.DIRECTORY).resolve(chunk.hash());
        assertThrows(BackendWaitException.class, () -> content.open(chunk));
        assertEvent(MissedExtents.MAP, 0);
        try (ChunkStore store = ChunkStore.open(data.resolve("segments"))) {
            MappedChunks node = new MappedChunks(data, store);
            node.create(ChunkId.ofHex(chunk.hash()));
            MappedMemory mapping = mapAndVerify(chunk);
            try (mapping) {
                node.deleteUnused();
                assertTrue(Files.exists(file));
            }
            node.deleteUnused();
            assertTrue(Files.notExists(file));
        }
    }

    @Test
    void guestGetsACopyIfTheNodeDoesNotRespond() throws IOException {
        DiskExtent chunk = content.describe(0);
        for (int second = 0; second <= 10; second++) {
            assertThrows(BackendWaitException.class, () -> content.open(chunk));
            nowNs += 1_000_000_000;
        }
        mapAndVerify(chunk).close();
        mapAndVerify(content.describe(chunk.end())).close();
    }

    @Test
    void savedMappingNeedsItsContentOnThisDisk() throws IOException {
        mapAndVerify(new DiskExtent(
                        Kind.SHARED, 100, 9_000, Blake3.hash(image, 100, 9_000).hex()))
                .close();

        byte[] secret = Arrays.copyOfRange(image, 1, 513);
        DiskImages.make(data.resolve("segments"), secret, data.resolve("other"));
        try (ChunkStore store = ChunkStore.open(data.resolve("segments"))) {
            new MappedChunks(data, store).create(Blake3.hash(secret));
        }
        DiskExtent foreign = new DiskExtent(
                Kind.SHARED, 0, secret.length, Blake3.hash(secret).hex());
        assertTrue(Files.exists(data.resolve(MappedChunks.DIRECTORY).resolve(foreign.hash())));
        IOException refused = assertThrows(IOException.class, () -> content.open(foreign));
        assertTrue(refused.getMessage().contains("has other content"), refused::toString);
    }
}
