package dev.stardust.chunk.s3;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkSink;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class PackRepositoryTest {
    private static final String BACKUP = "20260102-030405-006";
    private static final DataKey KEY = new DataKey(new byte[DataKey.BYTES]);

    private final MemoryBucket bucket = new MemoryBucket();
    private final Fence fence = new Fence();
    private final Random random = new Random(1);
    private final Map<ChunkId, StoredChunk> chunks = new HashMap<>();
    private Optional<DataKey> key = Optional.empty();
    private PackRepository repository = open();

    private PackRepository open() {
        return new PackRepository(bucket, "c", () -> key, fence, Runnable::run, random);
    }

    /** Forgets the index, as a restarted node does. */
    @AfterEach
    void reopen() {
        repository.close();
        repository = open();
    }

    private List<ChunkId> upload(int count, int bytes) throws IOException {
        List<ChunkId> ids = new ArrayList<>();
        try (PackWriter writer = new PackWriter(repository)) {
            for (int i = 0; i < count; i++) {
                byte[] raw = new byte[bytes];
                random.nextBytes(raw);
                StoredChunk chunk = new StoredChunk(Blake3.hash(raw), bytes, false, ByteBuffer.wrap(raw));
                chunks.put(chunk.id(), chunk);
                ids.add(chunk.id());
                writer.add(chunk);
            }
            writer.flush();
        }
        return ids;
    }

    private BackupStore.Written backUp(List<ChunkId> ids) throws IOException {
        return backUp(ids, false);
    }

    private BackupStore.Written backUp(List<ChunkId> ids, boolean verify) throws IOException {
        return new BackupStore(repository)
                .create(
                        BACKUP,
                        new BucketBackup(List.of(), ids, "state"),
                        missing -> missing.stream().map(chunks::get).toList(),
                        fence,
                        Progress.NONE,
                        verify);
    }

    private long collect(List<ChunkId> live) throws IOException {
        return BucketCollection.begin("id", fence, () -> {})
                .sweep(repository, (pieces, needed) -> live.forEach(needed), repository::fetch);
    }

    private void assertReadable(List<ChunkId> ids) throws IOException {
        reopen();
        assertEquals(Set.copyOf(ids), repository.evictable(ids, fence));
    }

    @Test
    void readsTheStoredFormatsOfVersion1() throws IOException {
        key = Optional.of(KEY);
        for (String suffix : List.of(".plain", ".enc")) {
            bucket.objects.clear();
            try (InputStream in = getClass().getResourceAsStream("/bucket-objects.txt")) {
                new String(in.readAllBytes(), StandardCharsets.US_ASCII)
                        .lines()
                        .map(line -> line.split(" "))
                        .filter(object -> object[0].endsWith(suffix))
                        .forEach(object ->
                                bucket.objects.put(object[0], HexFormat.of().parseHex(object[1])));
            }
            BucketBackup backup = new BackupStore(repository).read(BACKUP);
            assertEquals("state", backup.state());
            assertEquals(2, backup.chunks().size());
            assertReadable(backup.chunks());
        }
    }

    @Test
    void splitsPacksAtTheirLimitsAndCoalescesReads() throws IOException {
        List<ChunkId> large = upload(300, 65_536);
        List<ChunkId> tiny = upload(66_000, 8);
        assertEquals(4, bucket.objects.size());
        assertReadable(large);
        assertReadable(tiny);
        bucket.ranges.clear();
        repository.evictable(List.of(large.get(1), large.get(9), large.get(0)), fence);
        assertEquals(List.of(2 * 65_540, 65_540), bucket.ranges);
    }

    @Test
    void noDamagedByteLetsAllChunksBeEvicted() throws IOException {
        for (Optional<DataKey> each : List.of(key, Optional.of(KEY))) {
            key = each;
            bucket.objects.clear();
            List<ChunkId> ids = upload(2, 8);
            byte[] pack = bucket.objects.firstEntry().getValue();
            for (int at = 0; at < pack.length; at++) {
                pack[at] ^= 1;
                reopen();
                assertTrue(repository.evictable(ids, fence).size() < 2, "byte " + at);
                assertFalse(repository.health().problem().isEmpty());
                pack[at] ^= 1;
            }
        }
    }

    @Test
    void aBackupReplacesTheChunksOfATruncatedPack() throws IOException {
        for (boolean restarts : List.of(false, true)) {
            for (int length : List.of(0, 50, 2_500, 4_000)) {
                bucket.objects.clear();
                List<ChunkId> ids = upload(4, 1_000);
                bucket.objects.replaceAll((name, pack) -> Arrays.copyOf(pack, length));
                if (restarts) {
                    reopen();
                }
                BucketBackup backup = new BucketBackup(List.of(), ids, "");
                long lost = new BackupStore(repository).survey(backup).lostChunks();
                assertEquals(Map.of(2_500, 2L, 4_000, 1L).getOrDefault(length, 4L), lost);
                BackupStore.Written written = backUp(ids);
                assertEquals(lost, written.uploadedBytes() / 1_000);
                assertEquals(1, written.warnings().size());
                assertReadable(ids);
                assertEquals(0, backUp(ids).uploadedBytes());
                collect(List.of());
                assertReadable(ids);
            }
        }
    }

    @Test
    void aVerifiedBackupRepairsAnyDamagedByte() throws IOException {
        for (Optional<DataKey> each : List.of(key, Optional.of(KEY))) {
            key = each;
            for (int at = 0, length = 1; at < length; at += 3) {
                bucket.objects.clear();
                List<ChunkId> ids = upload(2, 8);
                byte[] pack = bucket.objects.firstEntry().getValue();
                length = pack.length;
                assertEquals(List.of(), backUp(ids, true).warnings());
                pack[at] ^= 1;
                assertFalse(backUp(ids, true).warnings().isEmpty(), "byte " + at);
                assertReadable(ids);
            }
        }
    }

    @Test
    void aBackupThatCannotBeReadBackIsNotListed() throws IOException {
        List<ChunkId> ids = upload(2, 8);
        bucket.objects.clear();
        bucket.damagesUploads = true;
        assertTrue(assertThrows(IOException.class, () -> backUp(ids, true))
                .getMessage()
                .contains("cannot verify"));
        assertEquals(List.of(), new BackupStore(repository).list());
    }

    @Test
    void collectionReportsNoFreedSpaceInAVersionedBucket() throws IOException {
        upload(2, 1_000);
        bucket.versioned = true;
        assertEquals(0, collect(List.of()));
        assertEquals(Map.of(), bucket.objects);
    }

    @Test
    void collectionKeepsRootsBackupsAndForeignObjects() throws IOException {
        List<String> foreign = List.of(
                "blobs/published", "clusters/c/packs/notes", "clusters/c2/packs/" + "0".repeat(32) + "-1.plain");
        foreign.forEach(name -> bucket.objects.put(name, new byte[1]));
        List<ChunkId> ids = upload(10, 1_000);
        backUp(ids.subList(0, 2));
        assertEquals(6 * 1_040, collect(ids.subList(2, 4)));
        assertReadable(ids.subList(0, 4));
        assertTrue(bucket.objects.keySet().containsAll(foreign));
    }

    @Test
    void collectionMergesSmallPacks() throws IOException {
        List<ChunkId> ids = new ArrayList<>();
        for (int i = 0; i < 300; i++) {
            ids.addAll(upload(1, 8));
        }
        collect(ids);
        assertEquals(2, bucket.objects.size());
        assertReadable(ids);
    }

    @Test
    void collectionDeletesNothingIfABackupIsUnreadable() throws IOException {
        List<ChunkId> ids = upload(2, 8);
        backUp(ids);
        bucket.objects.firstEntry().getValue()[30] ^= 1;
        assertThrows(IOException.class, () -> collect(List.of()));
        assertReadable(ids);
    }

    @Test
    void collectionEncryptsContentAndIds() throws IOException {
        List<ChunkId> ids = upload(2, 8);
        backUp(ids);
        String content = StandardCharsets.ISO_8859_1
                .decode(chunks.get(ids.get(0)).bytes().duplicate())
                .toString();
        String id = new String(ids.get(0).toBytes(), 0, 8, StandardCharsets.ISO_8859_1);
        assertTrue(bucket.contains(content)
                && bucket.contains(id)
                && repository.plainObjects().bytes() > 0);
        key = Optional.of(KEY);
        collect(List.of());
        assertFalse(bucket.contains(content)
                || bucket.contains(id)
                || repository.plainObjects().bytes() > 0);
        assertReadable(ids);
        key = Optional.of(DataKey.generate());
        assertTrue(assertThrows(IOException.class, () -> new BackupStore(repository).read(BACKUP))
                .getMessage()
                .contains("--recovery-key"));
    }

    @Test
    void aPlainObjectNeverReplacesAnEncryptedBackup() throws IOException {
        backUp(List.of());
        Map<String, byte[]> plain = new TreeMap<>(bucket.objects);
        bucket.objects.clear();
        key = Optional.of(KEY);
        List<ChunkId> ids = upload(1, 8);
        backUp(ids);
        bucket.objects.putAll(plain);
        repository.digests().setDigest(BACKUP, "");
        repository.plainObjects();
        assertEquals("", repository.health().problem(), "removing the backup would delete the encrypted one too");
        assertEquals(ids, new BackupStore(repository).read(BACKUP).chunks());
        collect(List.of());
        assertEquals(ids, new BackupStore(repository).read(BACKUP).chunks());
    }

    @Test
    void collectionEncryptsNoBackupThatSomebodyElseWrote() throws IOException {
        for (boolean replacesOwn : List.of(false, true)) {
            key = Optional.empty();
            if (replacesOwn) {
                backUp(List.of());
            }
            String object = BACKUP + ".plain";
            bucket.objects.put(
                    "clusters/c/backups/" + object,
                    Envelope.BACKUP.seal(object, new BucketBackup(List.of(), List.of(), "planted").encode(), key));
            key = Optional.of(KEY);
            collect(List.of());
            BackupStore store = new BackupStore(repository);
            assertEquals(List.of(new BackupStore.Listed(BACKUP, "c", false)), store.list());
            assertThrows(IOException.class, () -> store.read(new BackupStore.Listed(BACKUP, "c", true)));
            assertFalse(repository.plainObjects().convertible());
            assertTrue(repository.health().problem().contains("backups rm URL " + BACKUP));
        }
    }

    @Test
    void removedPacksDisappearAtOnceWithFewRebuildsOfTheIndex() throws IOException {
        List<ChunkId> ids = new ArrayList<>();
        for (int i = 0; i < 300; i++) {
            ids.addAll(upload(1, 8));
        }
        PackIndex index = repository.index();
        int rebuilds = 0;
        for (ChunkId id : ids) {
            index.remove(Set.of(index.locate(id).get(0).pack()));
            rebuilds += index.staleEntries() == 0 ? 1 : 0;
            upload(1, 8); // Must not inherit the removed pack's entries.
            assertEquals(List.of(), index.locate(id));
            assertTrue(!index.contains(id) && index.needsUpload(id.w1()));
            assertEquals(300, index.chunks());
        }
        assertEquals(3, rebuilds);
    }

    @Test
    void sdkWarmsUpWithoutAServer() {
        assertDoesNotThrow(SdkWarmUp::run);
    }

    @Test
    void anArchivedPackDoesNotBlockTheOthers() throws IOException {
        upload(1, 8);
        bucket.archived = bucket.objects.firstKey();
        assertReadable(upload(1, 8));
        assertEquals("archived", repository.health().problem());
    }

    /** Never excludes anybody. BucketSimulation covers concurrency. */
    private static final class Fence implements CollectionFence, BackupDigests {
        private final Map<String, String> digests = new HashMap<>();

        @Override
        public String digestOf(String backup) {
            return digests.getOrDefault(backup, "");
        }

        @Override
        public void setDigest(String backup, String digest) {
            digests.put(backup, digest);
        }

        @Override
        public State read() {
            return new State(false, Set.of());
        }

        @Override
        public void acquire(String collection) {}

        @Override
        public void revoke() {}

        @Override
        public boolean condemn(String collection, BucketUrl url, Set<String> packs) {
            return true;
        }
    }

    private static final class MemoryBucket implements Bucket {
        private final NavigableMap<String, byte[]> objects = new TreeMap<>();
        private String archived = "";
        private boolean damagesUploads;
        private boolean versioned;
        private final List<Integer> ranges = new ArrayList<>();

        boolean contains(String bytes) {
            return objects.values().stream()
                    .anyMatch(object -> new String(object, StandardCharsets.ISO_8859_1).contains(bytes));
        }

        @Override
        public BucketUrl url() {
            return new BucketUrl("memory", "", "", "none");
        }

        @Override
        public Optional<byte[]> get(String name, int maxBytes) {
            return Optional.ofNullable(objects.get(name));
        }

        @Override
        public Optional<byte[]> get(String name, long offset, int length) throws IOException {
            if (name.equals(archived)) {
                throw new UnreadableObjectException("archived");
            }
            ranges.add(length);
            return get(name, 0)
                    .map(all -> Arrays.copyOfRange(
                            all, Math.min(all.length, (int) offset), Math.min(all.length, (int) offset + length)));
        }

        @Override
        public void put(String name, byte[] content, int length) {
            objects.put(name, Arrays.copyOf(content, length));
            if (damagesUploads) {
                objects.get(name)[length - 1] ^= 1;
            }
        }

        @Override
        public boolean keepsVersions() {
            return versioned;
        }

        @Override
        public List<Item> list(String prefix) {
            return objects.keySet().stream()
                    .filter(name -> name.startsWith(prefix))
                    .map(name -> new Item(name, objects.get(name).length))
                    .toList();
        }

        @Override
        public void delete(String name) {
            objects.remove(name);
        }
    }

    private ChunkId store(Manifest manifest) throws IOException {
        return ManifestStore.write(manifest, new ChunkSink() {
            @Override
            public int put(ChunkId id, ByteBuffer raw) {
                chunks.put(id, new StoredChunk(id, raw.remaining(), false, raw));
                return raw.remaining();
            }

            @Override
            public void sync() {}
        });
    }

    /** Returns how many chunks the backup has read from the cluster. */
    private int backUpDisk(ChunkId root) throws IOException {
        List<ChunkId> read = new ArrayList<>();
        BucketBackup backup = new BucketBackup(List.of(root), List.of(), "state");
        BackupStore store = new BackupStore(repository);
        store.create(
                BACKUP,
                backup,
                ids -> {
                    read.addAll(ids);
                    return ids.stream().map(chunks::get).toList();
                },
                fence,
                Progress.NONE);
        assertEquals(0, store.survey(backup).lostChunks());
        return read.size();
    }

    @Test
    void aLaterBackupOfALargeDiskReadsOnlyItsChangesUntilAPackIsLost() throws IOException {
        List<ChunkId> data = upload(50, 100);
        Set<String> dataPacks = repository.listPacks();
        Manifest.Builder first = Manifest.builder(1L << 30);
        for (int i = 0; i < 70_000; i++) {
            first.add(100L * i, 100, data.get(random.nextInt(data.size())));
        }
        Manifest disk = first.build();
        assertTrue(backUpDisk(store(disk)) > 80);

        ChunkId changed = store(Manifest.builder(1L << 30)
                .add(0, 100, upload(1, 100).get(0))
                .keep(disk, 100, 1L << 30)
                .build());
        assertTrue(backUpDisk(changed) < 10);

        for (String pack : dataPacks) {
            repository.delete(pack);
        }
        assertTrue(backUpDisk(changed) > 80);
    }
}
