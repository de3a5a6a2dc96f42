package dev.stardust.hypervisor.virtio.blk;

import static dev.stardust.hypervisor.virtio.blk.BlockRequest.S_IOERR;
import static dev.stardust.hypervisor.virtio.blk.BlockRequest.S_OK;
import static dev.stardust.hypervisor.virtio.blk.BlockRequest.S_UNSUPP;
import static dev.stardust.hypervisor.virtio.blk.SharingRequests.S_MAPPED;
import static dev.stardust.hypervisor.virtio.blk.SharingRequests.S_NO_SUCH_CHUNK;
import static dev.stardust.hypervisor.virtio.blk.SharingRequests.S_NO_WINDOW;
import static dev.stardust.hypervisor.virtio.blk.SharingRequests.T_MAP_SHARED;
import static dev.stardust.hypervisor.virtio.blk.SharingRequests.T_PREFETCH;
import static dev.stardust.hypervisor.virtio.blk.SharingRequests.T_QUERY_DEDUP;
import static dev.stardust.hypervisor.virtio.blk.SharingRequests.T_UNMAP_SHARED;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.virtio.TestChain;
import dev.stardust.hypervisor.virtio.TestGuest;
import java.io.IOException;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class BlockSharingTest {
    private static final BlockSettings SETTINGS = new BlockSettings("a", false);
    private static final int CHUNK = HeapContent.CHUNK_BYTES;
    private static final int SHARED_REGIONS = 168;

    private final BlockGuest guest = new BlockGuest(SETTINGS, true).started();

    @AfterEach
    void close() {
        guest.close();
    }

    private static byte[] hex(String text) {
        return HexFormat.of().parseHex(text.replace(" ", ""));
    }

    private int send(int type, long offset, String payload, int responseBytes) {
        guest.header(type, offset / 512);
        guest.memory.putU32(BlockGuest.HEADER + 4, offset % 512);
        new TestChain(guest.memory, TestGuest.descriptors(0), 0x5000, BlockGuest.HEADER)
                .buffer(BlockGuest.HEADER, 16, 0)
                .readable(hex(payload))
                .buffer(BlockGuest.DATA, responseBytes, TestGuest.WRITE)
                .buffer(BlockGuest.STATUS, 1, TestGuest.WRITE);
        guest.driver.submit(0);
        return guest.status();
    }

    private String hash(int offset) {
        return guest.disk.content().describe(offset).hash();
    }

    private long map(int offset) {
        assertEquals(S_OK, send(T_MAP_SHARED, offset, hash(offset), 16));
        return guest.memory.getU64(BlockGuest.DATA);
    }

    private static byte[] shown(BlockGuest in, long address) {
        byte[] bytes = new byte[CHUNK];
        new UnsafeBuffer(in.memory.readableAddress(address, CHUNK), CHUNK).getBytes(0, bytes);
        return bytes;
    }

    private byte[] save() {
        guest.driver.transport().pause();
        return guest.driver.transport().save();
    }

    @Test
    void otherDisksCanUseTheWindowWhileAChunkIsOpened() throws IOException {
        HeapContent slow = new HeapContent(guest.disk);
        try (ChunkWindow window = new ChunkWindow(created -> {})) {
            slow.onOpen = () -> assertFalse(Thread.holdsLock(window));
            assertEquals(ChunkWindow.ADDRESS, new ChunkMappings(slow, window).map(slow.describe(0)));
        }
    }

    @Test
    void plainDriverGetsNoRequestsAndItsStateLoadsWithoutTheExtension() {
        try (BlockGuest older = new BlockGuest(SETTINGS).started()) {
            guest.driver.start(older.driver.plainFeatures());
            older.driver.transport().pause();
            assertArrayEquals(older.device.save(), guest.device.save());
            for (int type = T_MAP_SHARED; type <= T_PREFETCH; type++) {
                assertEquals(S_UNSUPP, send(type, 0, hash(0), 48));
            }
            older.driver.transport().restore(save());
            guest.driver.transport().restore(older.driver.transport().save());
        }
    }

    @Test
    void eachRequestNeedsItsOwnFeature() {
        guest.driver.start(guest.driver.plainFeatures() & ~BlockSharing.F_MAP_SHARED);
        assertEquals(S_UNSUPP, send(T_MAP_SHARED, 0, hash(0), 16));
        assertEquals(S_OK, send(T_QUERY_DEDUP, 0, "", 48));
    }

    @Test
    void configurationIsTheDocumentedOne() {
        map(0);
        assertEquals(
                List.of(7L, 0xababL, 1L, 512L, 0xc000_0000L, 0L),
                List.of(
                        guest.config(128, 8),
                        guest.config(136, 2),
                        guest.config(SHARED_REGIONS, 4),
                        guest.config(172, 4),
                        guest.config(176, 8),
                        guest.config(184, 8)));
    }

    @Test
    void queryListsExtentsUpToTheEndOfTheDisk() {
        assertEquals(S_OK, send(T_QUERY_DEDUP, 65_450, "", 480));
        assertEquals(2 * 48 + 1, guest.driver.usedLength(0));
        assertArrayEquals(
                hex("78ff000000000000 64000000 01000000" + hash(65_400) + "dcff000000000000 24000000 01000000"
                        + hash(65_500)),
                guest.bytes(BlockGuest.DATA, 96));
        assertEquals(S_IOERR, send(T_QUERY_DEDUP, BlockGuest.DISK_BYTES, "", 48));
        assertEquals(S_IOERR, send(T_QUERY_DEDUP, 0, "", 47));
    }

    @Test
    void prefetchAcceptsOnlyRangesOfTheDisk() {
        assertEquals(S_OK, send(T_PREFETCH, 0, "7e00000000000000 02000000 00000000", 0));
        assertEquals(
                S_IOERR,
                send(T_PREFETCH, 0, "0000000000000000 01000000 00000000 7f00000000000000 02000000 00000000", 0));
        assertEquals(S_IOERR, send(T_PREFETCH, 0, "0000000000000000 01000000 00000000".repeat(17), 0));
        assertEquals(1024, guest.disk.content().prefetchedBytes);
    }

    @Test
    void mappedChunkCannotBeChangedUntilItIsUnmapped() {
        assertEquals(S_NO_SUCH_CHUNK, send(T_MAP_SHARED, 500, hash(0), 16));
        long address = map(500);
        assertArrayEquals(Arrays.copyOfRange(guest.disk.bytes(), 500, 600), shown(guest, address));
        assertEquals(S_MAPPED, guest.request(BlockRequest.T_OUT, 1, 512));
        assertEquals(S_MAPPED, guest.clear(BlockRequest.T_DISCARD, 0, 1, 0));
        assertEquals(S_OK, guest.request(BlockRequest.T_OUT, 2, 512));

        assertEquals(S_OK, send(T_UNMAP_SHARED, 599, hash(500), 0));

        assertArrayEquals(new byte[CHUNK], shown(guest, address));
        assertEquals(S_OK, guest.request(BlockRequest.T_OUT, 1, 512));
    }

    @Test
    void deviceDoesNotWriteIntoTheWindow() {
        long address = map(0);
        guest.prepare(0, BlockRequest.T_IN, 8, 512);
        guest.driver.descriptor(0, 1, address, 512, TestGuest.NEXT | TestGuest.WRITE, 2);
        guest.driver.submit(0);
        assertTrue(guest.driver.transport().stopped());
        assertArrayEquals(Arrays.copyOf(guest.disk.bytes(), CHUNK), shown(guest, address));
    }

    @Test
    void windowIsBoundedAndAResetEmptiesIt() {
        for (int i = 0; i < ChunkWindow.SLOTS; i++) {
            map(i * CHUNK);
        }
        assertEquals(S_NO_WINDOW, send(T_MAP_SHARED, 60_000, hash(60_000), 16));
        assertEquals(ChunkWindow.ADDRESS, map(0));

        guest.driver.negotiate(0);

        assertEquals(0, guest.config(SHARED_REGIONS, 4));
        assertArrayEquals(new byte[CHUNK], shown(guest, ChunkWindow.ADDRESS));
    }

    @Test
    void restoreWaitsForChunksAndKeepsAddressesAndVolumeHash() {
        map(0);
        long address = map(700);
        send(T_UNMAP_SHARED, 0, hash(0), 0);
        try (BlockGuest clone = new BlockGuest(SETTINGS, true)) {
            clone.disk.content().waits = 3;
            clone.disk.content().identity = "cd".repeat(32);
            clone.driver.transport().restore(save());
            assertArrayEquals(shown(guest, address), shown(clone, address));
            assertEquals(0xab, clone.config(136, 1));
        }
    }

    @Test
    void stateIsTheDocumentedOneAndItsMappingsAreValidated() {
        String head = "03000000 01000000 8000000000000000" + "ab".repeat(32);
        String valid = "0000000000000000 64000000 00000000";
        map(0);
        assertArrayEquals(hex(head + valid + hash(0)), guest.device.save());
        for (String mapping : List.of(
                "ffff000000000000 64000000 00000000",
                "0000000000000000 00000000 00000000",
                "0000000000000000 64000000 00020000",
                valid + hash(0) + valid,
                "")) {
            guest.device.reset();
            assertThrows(
                    IllegalArgumentException.class, () -> guest.device.restore(hex(head + mapping + hash(0))), mapping);
        }
    }
}
