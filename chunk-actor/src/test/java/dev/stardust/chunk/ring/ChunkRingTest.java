package dev.stardust.chunk.ring;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.cluster.ring.RingSnapshot;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.AbstractList;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Three hosts, two replicas. */
@Timeout(180)
class ChunkRingTest {
    /**
     * The timeout when all hosts respond. It is long, so that a stall of the test machine does not look like a dead
     * host.
     */
    private static final long PATIENT_MS = 30_000;
    /** The timeout when one host is down. */
    private static final long IMPATIENT_MS = 4_000;
    /** The timeout when all other hosts are down, so that a stall cannot change the outcome. */
    private static final long NOBODY_ANSWERS_MS = 300;

    private static final RingSnapshot RING =
            new RingSnapshot(1, 2, new TreeMap<>(Map.of("host-a", 1, "host-b", 1, "host-c", 1)));

    @TempDir
    private Path directory;

    private TestHost a;
    private TestHost b;
    private TestHost c;
    private List<TestHost> hosts = List.of();

    private void start(long timeoutMs) throws IOException {
        Map<String, HostAddress> addresses = new ConcurrentHashMap<>();
        a = new TestHost("host-a", directory, addresses, timeoutMs);
        b = new TestHost("host-b", directory, addresses, timeoutMs);
        c = new TestHost("host-c", directory, addresses, timeoutMs);
        hosts = List.of(a, b, c);
    }

    @AfterEach
    void stop() {
        hosts.forEach(TestHost::close);
    }

    private void setRing(RingSnapshot ring) {
        hosts.forEach(host -> host.ring.update(ring));
    }

    private static void importInto(TestHost host, Map<ChunkId, byte[]> chunks) throws IOException {
        RingTier sink = host.node.tier();
        for (Map.Entry<ChunkId, byte[]> chunk : chunks.entrySet()) {
            sink.put(chunk.getKey(), TestChunks.buffer(chunk.getValue()));
        }
        sink.sync();
    }

    private static FetchReport fetch(TestHost host, Collection<ChunkId> ids) {
        return host.node.tier().bring(ids).orTimeout(60, TimeUnit.SECONDS).join();
    }

    private List<String> holders(ChunkId id) throws IOException {
        List<String> holders = new ArrayList<>();
        for (TestHost host : hosts) {
            if (host.store.has(id)) {
                holders.add(host.id);
            }
        }
        return holders;
    }

    private static List<String> owners(ChunkId id) {
        return HashRing.of(RING).owners(ChunkNode.shardOf(id)).stream().sorted().toList();
    }

    /** A chunk whose owners are these, in this order. */
    private static byte[] chunkOwnedBy(String first, String second) {
        for (int i = 0; ; i++) {
            byte[] raw = ("some chunk " + i + " ").repeat(40).getBytes(StandardCharsets.UTF_8);
            if (HashRing.of(RING).owners(ChunkNode.shardOf(Blake3.hash(raw))).equals(List.of(first, second))) {
                return raw;
            }
        }
    }

    private static void assertHolds(ChunkStore store, Map<ChunkId, byte[]> chunks) throws IOException {
        for (Map.Entry<ChunkId, byte[]> chunk : chunks.entrySet()) {
            assertArrayEquals(chunk.getValue(), store.get(chunk.getKey()).orElseThrow());
        }
    }

    @Test
    void anImageLandsOnItsOwnersAndIsFetchedByAnyHost() throws IOException {
        start(PATIENT_MS);
        setRing(RING);
        Map<ChunkId, byte[]> image = TestChunks.cut(TestChunks.image(20 << 20, 1));
        importInto(a, image);
        int onC = 0;
        for (ChunkId id : image.keySet()) {
            assertEquals(owners(id), holders(id));
            onC += holders(id).contains("host-c") ? 1 : 0;
        }
        FetchReport report = fetch(c, image.keySet());
        assertEquals(onC, report.here());
        assertEquals(image.size() - onC, report.fetched());
        assertTrue(report.fetchedBytes() < 20 << 20, "compressed chunks grew on the way");
        assertHolds(c.store, image);
        assertEquals(0, fetch(c, image.keySet()).fetched());

        // An import and a fetch of several batches also complete within a bandwidth budget.
        hosts.forEach(host -> host.budget().limitTo(20 << 20));
        Map<ChunkId, byte[]> second = TestChunks.cut(TestChunks.image(8 << 20, 2));
        importInto(a, second);
        fetch(c, second.keySet());
        assertHolds(c.store, second);
    }

    @Test
    void aHangingSupplyDelaysOnlyChunksThatTheClusterLacks() throws IOException {
        start(PATIENT_MS);
        setRing(RING);
        byte[] stored = chunkOwnedBy("host-a", "host-b");
        importInto(a, Map.of(Blake3.hash(stored), stored));
        CompletableFuture<Void> supplied = new CompletableFuture<>();
        c.node.add(ids -> supplied);
        byte[] late = chunkOwnedBy("host-b", "host-a");
        List<ChunkId> lateIds = List.of(Blake3.hash(late));
        CompletableFuture<FetchReport> waiting = c.node.tier().bring(lateIds);

        assertEquals(1, fetch(c, List.of(Blake3.hash(stored))).fetched());
        assertThrows(CompletionException.class, c.node.tier().bringWithoutSupplies(lateIds)::join);
        assertFalse(waiting.isDone());
        c.store.put(TestChunks.buffer(late));
        supplied.complete(null);
        assertEquals(1, waiting.join().here());
    }

    @Test
    void aFullHostReceivesChunksOnlyIfTooFewOthersHaveSpace() throws IOException {
        start(PATIENT_MS);
        setRing(RING);
        byte[] raw = chunkOwnedBy("host-b", "host-a");
        ChunkId id = Blake3.hash(raw);
        a.node.sparing(() -> Set.of("host-b"));
        importInto(a, Map.of(id, raw));
        new CopyPass(a.node, HashRing.of(RING), RING.members().keySet(), 0).run(Progress.NONE);
        assertEquals(List.of("host-a", "host-c"), holders(id));

        new CopyPass(a.node, HashRing.of(RING), Set.of("host-a", "host-b"), 0).run(Progress.NONE);
        assertTrue(b.store.has(id));
    }

    @Test
    @Tag("soak")
    void aStoppedHostIsReplacedByTheOtherReplicaAndByAnotherMember() throws IOException {
        start(IMPATIENT_MS);
        setRing(RING);
        Map<ChunkId, byte[]> image = TestChunks.cut(TestChunks.image(2 << 20, 2));
        importInto(a, image);
        b.stop();
        fetch(c, image.keySet());
        assertHolds(c.store, image);

        Map<ChunkId, byte[]> second = TestChunks.cut(TestChunks.image(2 << 20, 3));
        importInto(a, second);
        for (ChunkId id : second.keySet()) {
            assertEquals(List.of("host-a", "host-c"), holders(id));
        }
    }

    @Test
    void anImportWithTooFewHostsFails() throws IOException {
        start(NOBODY_ANSWERS_MS);
        setRing(RING);
        b.stop();
        c.stop();
        IOException few =
                assertThrows(IOException.class, () -> importInto(a, TestChunks.cut(TestChunks.image(1 << 20, 4))));
        assertTrue(few.getMessage().contains(" on 2 hosts: no other host is left"), few.getMessage());
    }

    @Test
    void aHostWithAStaleRingRetriesWithTheNewOne() throws Exception {
        start(PATIENT_MS);
        setRing(RingSnapshot.first("host-a", 1, 2));
        Map<ChunkId, byte[]> image = TestChunks.cut(TestChunks.image(1 << 20, 5));
        importInto(a, image);
        RingSnapshot grown = new RingSnapshot(2, 2, RING.members());
        a.ring.update(grown);
        b.ring.update(grown);

        CompletableFuture<FetchReport> fetching = c.node.tier().bring(image.keySet());
        Thread.sleep(500);
        assertFalse(fetching.isDone(), "an old epoch was served");
        c.ring.update(grown);
        assertEquals(image.size(), fetching.get(60, TimeUnit.SECONDS).fetched());

        Map<ChunkId, byte[]> second = TestChunks.cut(TestChunks.image(1 << 20, 6));
        b.ring.update(new RingSnapshot(3, 2, RING.members()));
        CompletableFuture<Void> importing = CompletableFuture.runAsync(() -> {
            try {
                importInto(a, second);
            } catch (IOException e) {
                throw new CompletionException(e);
            }
        });
        Thread.sleep(500);
        assertFalse(importing.isDone(), "an old epoch was served");
        setRing(new RingSnapshot(3, 2, RING.members()));
        importing.get(60, TimeUnit.SECONDS);
        for (ChunkId id : second.keySet()) {
            assertEquals(owners(id), holders(id));
        }
    }

    @Test
    void afterTheRingGrowsReadersFindUnmovedChunksAndRepairTheOwners() throws Exception {
        start(PATIENT_MS);
        setRing(RingSnapshot.first("host-a", 1, 2));
        byte[] raw = chunkOwnedBy("host-b", "host-c");
        ChunkId id = Blake3.hash(raw);
        importInto(a, Map.of(id, raw));
        setRing(new RingSnapshot(2, 2, RING.members()));
        assertArrayEquals(raw, c.node.tier().fetch(id));
        eventually(() -> assertTrue(b.store.has(id)));
        assertEquals(List.of("host-a", "host-b", "host-c"), holders(id));
    }

    @Test
    void reportsTheIdOfAChunkThatNoHostHas() throws IOException {
        start(PATIENT_MS);
        setRing(RING);
        ChunkId id = Blake3.hash(new byte[] {1, 2, 3});
        CompletionException none = assertThrows(CompletionException.class, () -> fetch(a, List.of(id)));
        assertTrue(none.getCause() instanceof ChunkTransferException, none.toString());
        assertTrue(none.getMessage().contains("chunk " + id + " was not found on any host"), none.getMessage());
        assertTrue(none.getMessage().contains("[host-b, host-c]"), none.getMessage());
        assertThrows(IOException.class, () -> a.node.tier().fetch(id));
    }

    @Test
    @Tag("soak")
    void asksTheOnlyHostWithAChunkAgainAfterATimeoutWhileItIsAlive() throws IOException {
        start(IMPATIENT_MS);
        setRing(RingSnapshot.first("host-a", 1, 2));
        byte[] raw = chunkOwnedBy("host-b", "host-c");
        ChunkId id = Blake3.hash(raw);
        importInto(a, Map.of(id, raw));
        setRing(new RingSnapshot(2, 2, RING.members()));

        c.dead.add("host-a");
        c.losesNextMessageTo.add("host-a");
        String error = assertThrows(CompletionException.class, () -> fetch(c, List.of(id)))
                .getMessage();
        assertTrue(error.contains("[host-a] did not respond, and no other host has it"), error);

        c.dead.clear();
        c.losesNextMessageTo.add("host-a");
        assertArrayEquals(raw, c.node.tier().fetch(id));
        assertEquals(Set.of(), c.losesNextMessageTo);
    }

    @Test
    @Tag("soak")
    void aReadQueuesBehindWritesToTheSameHost() throws Exception {
        start(PATIENT_MS);
        setRing(RING);
        byte[] raw = chunkOwnedBy("host-a", "host-b");
        ChunkId id = Blake3.hash(raw);
        importInto(a, Map.of(id, raw));
        ChunkOutbox outbox = a.node.client().outbox();
        CompletableFuture<Void> linkIsFree = new CompletableFuture<>();
        for (int i = 0; i < ChunkNode.MAX_REQUESTS; i++) {
            var unused = outbox.send("host-c", i, emptyBatchAfter(linkIsFree));
        }

        CompletableFuture<ChunkClient.Got> read = c.node.client().get("host-a", 1, List.of(id), false);
        eventually(() -> assertTrue(read.isDone() || outbox.pendingReplies("host-c") != 0));
        linkIsFree.complete(null);

        assertEquals(id, read.join().chunks().get(0).id());
        assertEquals(0, outbox.pendingReplies("host-c"));
    }

    /** Returns a batch that blocks its sender, as a slow link does. */
    private static List<StoredChunk> emptyBatchAfter(CompletableFuture<Void> released) {
        return new AbstractList<>() {
            @Override
            public int size() {
                released.join();
                return 0;
            }

            @Override
            public StoredChunk get(int index) {
                throw new IndexOutOfBoundsException(index);
            }
        };
    }

    @Test
    void skipsADamagedReplica() throws IOException {
        start(PATIENT_MS);
        setRing(RING);
        byte[] raw = chunkOwnedBy("host-b", "host-c");
        ChunkId id = Blake3.hash(raw);
        importInto(a, Map.of(id, raw));
        damage(b, id, false);
        assertEquals(1, fetch(a, List.of(id)).fetched());
        assertArrayEquals(raw, a.store.get(id).orElseThrow());
        assertArrayEquals(raw, b.node.tier().fetch(id), "a damaged own replica is read from elsewhere");
    }

    @Test
    void theReceiverRejectsAChunkWithAWrongHash() throws IOException {
        start(PATIENT_MS);
        setRing(RING);
        byte[] raw = chunkOwnedBy("host-b", "host-c");
        ChunkId id = Blake3.hash(raw);
        importInto(a, Map.of(id, raw));
        damage(b, id, true);
        assertEquals(1, fetch(a, List.of(id)).fetched());
        assertArrayEquals(raw, a.store.get(id).orElseThrow());
    }

    @Test
    void aWriteOfThreeCopiesSucceedsWithTwoWhileAHostIsDown() throws IOException {
        start(PATIENT_MS);
        setRing(new RingSnapshot(1, 3, RING.members()));
        byte[] early = chunkOwnedBy("host-b", "host-c");
        importInto(a, Map.of(Blake3.hash(early), early));
        assertEquals(List.of("host-a", "host-b", "host-c"), holders(Blake3.hash(early)));
        assertFalse(a.node.takeMisplaced());

        a.dead.add("host-b");
        byte[] late = chunkOwnedBy("host-b", "host-a");
        importInto(a, Map.of(Blake3.hash(late), late));
        assertEquals(List.of("host-a", "host-c"), holders(Blake3.hash(late)));
        assertTrue(a.node.takeMisplaced());

        a.dead.clear();
        new CopyPass(a.node, a.node.currentRing(), RING.members().keySet(), 0).run(Progress.NONE);
        assertTrue(b.store.has(Blake3.hash(late)));
    }

    @Test
    @Tag("soak")
    void aWriteOfThreeCopiesSucceedsWithTwoBeforeAHostIsKnownToBeDown() throws IOException {
        start(IMPATIENT_MS);
        setRing(new RingSnapshot(1, 3, RING.members()));
        b.stop();
        byte[] raw = chunkOwnedBy("host-b", "host-a");
        importInto(a, Map.of(Blake3.hash(raw), raw));
        assertEquals(List.of("host-a", "host-c"), holders(Blake3.hash(raw)));
        assertTrue(a.node.takeMisplaced());
    }

    @Test
    void theSubstituteOfAnOwnerIsInAnotherZoneThanTheOtherCopy() throws IOException {
        Map<String, HostAddress> addresses = new ConcurrentHashMap<>();
        a = new TestHost("host-a", directory, addresses, PATIENT_MS);
        hosts = List.of(a);
        Map<String, String> zones = Map.of("host-a", "x", "host-b", "x", "host-c", "y", "host-d", "z");
        HashRing ring = HashRing.of(RING.with("host-d", 1).storing(2, zones));
        for (String down : List.of("host-b", "host-c", "host-d")) {
            a.dead.clear();
            a.dead.add(down);
            Holders holders = new Holders(
                    ring,
                    zones.keySet().stream().filter(host -> !host.equals(down)).collect(Collectors.toSet()));
            for (int shard = 0; shard < HashRing.SHARDS; shard++) {
                List<String> written = a.node.writeOrder(ring, shard).subList(0, 2);
                assertEquals(2, written.stream().map(zones::get).distinct().count(), written::toString);
                assertEquals(holders.of(shard), written);
                assertTrue(ring.owners(shard).stream().allMatch(host -> host.equals(down) || written.contains(host)));
            }
        }
    }

    @Test
    void aCopyIsSurplusOnlyWhenAllOwnersHaveIntactOnes() throws IOException {
        start(PATIENT_MS);
        setRing(RING);
        byte[] raw = chunkOwnedBy("host-b", "host-c");
        byte[] owned = chunkOwnedBy("host-a", "host-c");
        ChunkId id = Blake3.hash(raw);
        importInto(a, Map.of(id, raw, Blake3.hash(owned), owned));
        fetch(a, List.of(id));
        List<ChunkId> both = List.of(id, Blake3.hash(owned));
        assertEquals(
                List.of(),
                new CopyPass(a.node, HashRing.of(RING), Set.of("host-a", "host-b"), 0).verifiedSurplus(both));

        CopyPass pass = new CopyPass(a.node, HashRing.of(RING), RING.members().keySet(), 0);
        damage(b, id, false);
        damage(c, id, true);
        assertEquals(List.of(id), pass.verifiedSurplus(both));
        assertHolds(b.store, Map.of(id, raw));
        assertHolds(c.store, Map.of(id, raw));
    }

    @Test
    @Tag("soak")
    void aDamagedSurplusCopyIsNotReportedAsVerified() throws IOException {
        start(IMPATIENT_MS);
        setRing(RING);
        byte[] raw = chunkOwnedBy("host-b", "host-c");
        ChunkId id = Blake3.hash(raw);
        importInto(a, Map.of(id, raw));
        fetch(a, List.of(id));
        CopyPass pass = new CopyPass(a.node, HashRing.of(RING), RING.members().keySet(), 0);
        damage(a, id, false);
        damage(b, id, false);
        assertEquals(List.of(), pass.verifiedSurplus(List.of(id)));
        assertEquals(Set.of(), b.node.recover(List.of(id)));
        assertHolds(b.store, Map.of(id, raw));
    }

    /** Changes a stored byte; with good checksums the store itself does not notice. */
    private static void damage(TestHost host, ChunkId id, boolean goodChecksums) throws IOException {
        ChunkLocation location = host.store.locate(id).orElseThrow();
        Path file = host.segments.resolve("%08d.seg".formatted(location.segment()));
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            ByteBuffer record =
                    ByteBuffer.allocate(56 + location.storedLength()).order(ByteOrder.LITTLE_ENDIAN);
            channel.read(record, location.offset());
            record.put(record.limit() - 1, (byte) (record.get(record.limit() - 1) ^ 1));
            if (goodChecksums) {
                record.putInt(12, crc(record, 56, location.storedLength()));
                record.putInt(48, crc(record, 0, 48));
            }
            channel.write(record.rewind(), location.offset());
        }
    }

    private static int crc(ByteBuffer buffer, int from, int length) {
        CRC32C crc = new CRC32C();
        crc.update(buffer.duplicate().limit(from + length).position(from));
        return (int) crc.getValue();
    }
}
