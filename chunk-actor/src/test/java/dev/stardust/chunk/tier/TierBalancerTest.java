package dev.stardust.chunk.tier;

import static dev.stardust.chunk.store.TierLevel.L2;
import static dev.stardust.chunk.store.TierLevel.L3;
import static dev.stardust.chunk.store.TierLevel.L4;
import static dev.stardust.chunk.tier.TieredHost.COLD_AFTER_S;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.store.Pace;
import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.chunk.store.SegmentReader;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.SharedMaps;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

class TierBalancerTest {
    private TieredHost host;

    @BeforeEach
    void start(@TempDir Path directory) throws IOException {
        host = new TieredHost(directory);
        host.start(100, 200);
    }

    @AfterEach
    void stop() throws IOException {
        host.close();
    }

    private List<ChunkId> coldChunks() throws IOException {
        List<ChunkId> ids = host.write(10);
        host.passAfter(0);
        host.passAfter(COLD_AFTER_S);
        return ids;
    }

    @Test
    void aColdChunkMovesDownAndItsSecondReadMovesItUp() throws IOException {
        List<ChunkId> ids = coldChunks();
        ids.forEach(host.balancer::onRead);
        host.passAfter(5);
        assertEquals(Set.of(L3), host.tiersOf(ids));
        ids.forEach(host.balancer::onRead);
        host.passAfter(5);
        assertEquals(Set.of(L2), host.tiersOf(ids));
        assertEquals(0, host.store.mover().storedBytes(SegmentDirectory.L3));
    }

    @Test
    void aboveTheWatermarkTheLeastRecentlyUsedUnpinnedChunksMoveDown() throws IOException {
        host.pinned.addAll(host.write(10));
        List<ChunkId> read = host.write(20);
        host.write(65);
        host.passAfter(0);
        host.nowS += 10;
        read.forEach(host.balancer::onRead);
        host.passAfter(10);
        assertEquals(Set.of(L2), host.tiersOf(read));
        assertEquals(Set.of(L2), host.tiersOf(host.pinned));
        assertEquals(50L * TieredHost.CHUNK_BYTES, host.store.mover().storedBytes(SegmentDirectory.MAIN));
        assertEquals("", host.balancer.problem(L2));
    }

    @Test
    void onlyChunksThatTheRemoteTierHoldsLeaveTheHost() throws IOException {
        List<ChunkId> ids = coldChunks();
        ids.subList(0, 4).forEach(id -> host.uploaded.put(id, host.written.get(id)));
        host.remoteDown = true;
        host.passAfter(COLD_AFTER_S);
        assertEquals(Set.of(L3), host.tiersOf(ids));
        assertEquals("the bucket is down", host.balancer.problem(L3));
        host.remoteDown = false;
        host.passAfter(COLD_AFTER_S);
        assertEquals(Set.of(L4), host.tiersOf(ids.subList(0, 4)));
        assertEquals(Set.of(L3), host.tiersOf(ids.subList(4, 10)));
    }

    @Test
    void aDeviceThatDamagesTheCopyDoesNotGetTheChunk() throws IOException {
        List<ChunkId> ids = host.write(3);
        host.passAfter(0);
        host.disks.corruptWrites(true);
        host.passAfter(COLD_AFTER_S);
        assertEquals(Set.of(L2), host.tiersOf(ids));
        assertTrue(host.balancer.problem(L3).contains("check that device"));
        assertEquals(0, host.store.mover().storedBytes(SegmentDirectory.L3));
    }

    @Test
    void theLastUseSurvivesARestartUnlessItsFileIsDamaged() throws IOException {
        List<ChunkId> ids = host.write(1);
        host.passAfter(0);
        Path file = host.segments.resolve("heat");
        byte[] saved = Files.readAllBytes(file);
        assertEquals(
                "534448454154303100000001"
                        + HexFormat.of().toHexDigits(ids.get(0).w1()) + "00000000003d0900",
                HexFormat.of().formatHex(saved, 0, saved.length - 4));
        saved[saved.length - 1] ^= 1;
        Files.write(file, saved);
        host.start(100, 200);
        host.passAfter(COLD_AFTER_S);
        assertEquals(Set.of(L2), host.tiersOf(ids));
        host.start(100, 200);
        host.passAfter(COLD_AFTER_S);
        assertEquals(Set.of(L3), host.tiersOf(ids));
    }

    @Test
    void aTierThatIsNoLongerConfiguredIsEmptiedAndThenDetached() throws IOException {
        List<ChunkId> ids = coldChunks();
        host.start(100, 0);
        host.passAfter(1);
        host.start(100, 0);
        assertEquals(Set.of(L2), host.tiersOf(ids));
        assertFalse(SegmentDirectory.L3.isAttached(host.segments));
    }

    @Test
    void aMissingOrForeignDirectoryIsRefusedAndAMovedOneIsAccepted() throws IOException {
        List<ChunkId> ids = coldChunks();
        Path other = Files.createDirectory(host.directory.resolve("other"));
        assertRefused("another node", () -> SegmentDirectory.L3.configure(other, host.directory));
        assertRefused("Move that directory", () -> SegmentDirectory.L3.configure(host.segments, other));
        host.close();
        Files.move(host.directory.resolve("stardust-l3"), other.resolve("stardust-l3"));
        assertRefused("mount its device", () -> host.start(100, 200));
        SegmentDirectory.L3.configure(host.segments, other);
        host.start(100, 0);
        assertEquals(Set.of(L3), host.tiersOf(ids));
    }

    @Test
    void encryptionRewritesAllTiersAndAWrongKeyDestroysNothing() throws IOException {
        coldChunks();
        ChunkId last = host.write(5).get(4);
        assertEquals(15, chunksInPlainText());
        DataKey key = DataKey.generate();
        host.store.encryptWith(key);
        host.passAfter(1);
        assertEquals(0, chunksInPlainText());
        host.start(100, 200);
        assertRefused("key is not available", () -> host.store.get(last));
        assertRefused("key is not available", () -> host.write(1));
        assertRefused(
                "key is not available", () -> host.store.scrubber(new Pace(0)).scrubFrom(0, segment -> {}));
        assertRefused("another key", () -> host.store.encryptWith(DataKey.generate()));
        host.store.encryptWith(key);
        host.write(1);
        for (ChunkId id : host.written.keySet()) {
            assertArrayEquals(host.written.get(id), host.store.fetch(id));
        }
    }

    private long chunksInPlainText() throws IOException {
        StringBuilder all = new StringBuilder();
        try (Stream<Path> files = Files.walk(host.directory)) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                all.append(Files.readString(file, StandardCharsets.ISO_8859_1));
            }
        }
        return host.written.values().stream()
                .filter(bytes -> all.indexOf(new String(bytes, 0, 32, StandardCharsets.ISO_8859_1)) >= 0)
                .count();
    }

    @Test
    void aReaderNeverWaitsWhileChunksMoveBetweenDirectories() throws Exception {
        List<ChunkId> ids = host.write(80); // More than a disk caches.
        try (SegmentReader worker = new SegmentReader(host.segments, host.store.uuid());
                ManifestVolume disk = ManifestVolume.of(
                        ExtentMap.open(host.link("disk", ids)), worker, awaited -> {}, damaged -> {})) {
            FutureTask<Void> moves = new FutureTask<>(() -> {
                for (int i = 0; i < 12; i++) {
                    host.store
                            .mover()
                            .move(ids, i % 2 == 0 ? SegmentDirectory.L3 : SegmentDirectory.MAIN, host.maps::redirect);
                }
                return null;
            });
            new Thread(moves).start();
            for (int i = 0; !moves.isDone(); i = (i + 1) % ids.size()) {
                assertArrayEquals(host.written.get(ids.get(i)), TieredHost.read(disk, i));
                assertTrue(host.store.has(ids.get(i)));
            }
            moves.get();
        }
    }

    @Test
    void disksShareOneMapUntilTwoListingsLackIt() throws IOException {
        List<ChunkId> ids = host.write(2);
        Path first = host.link("a", ids);
        host.maps.retain(Set.of());
        assertTrue(Files.isSameFile(first, host.link("b", ids)));
        host.maps.retain(Set.of());
        assertTrue(Files.exists(first));
        host.maps.retain(Set.of());
        assertFalse(Files.exists(first));
    }

    private static void assertRefused(String reason, Executable action) {
        String message = assertThrows(IOException.class, action).getMessage();
        assertTrue(message.contains(reason), message);
    }

    @Test
    void aWalkVisitsChunksThatMoveBehindIt() throws IOException {
        List<ChunkId> cold = coldChunks();
        Set<ChunkId> visited = new HashSet<>();
        host.store.mover().forEachChunk(ids -> {
            visited.addAll(ids);
            host.balancer.promote(cold);
        });
        assertEquals(Set.copyOf(cold), visited);
    }

    @Test
    void theStoreKeepsItsIdWhenItsL2DeviceIsLost() throws IOException {
        host.close();
        SegmentDirectory.L2.configure(host.segments, host.directory);
        host.start(100, 0);
        host.store.mover().setHome(SegmentDirectory.L2);
        host.write(1);
        UUID id = host.store.uuid();
        host.close();
        Files.delete(host.segments.resolve("l2"));
        host.start(100, 0);
        assertEquals(id, host.store.uuid());
    }

    @Test
    void aDamagedMapStillNamesItsManifestAndIsReplaced() throws IOException {
        List<ChunkId> ids = host.write(2);
        Path link = Files.write(host.link("a", ids), new byte[200]);
        assertEquals(ids.get(0), SharedMaps.rootOf(link));
        assertEquals(2, ExtentMap.open(host.link("a", ids)).count());
    }
}
