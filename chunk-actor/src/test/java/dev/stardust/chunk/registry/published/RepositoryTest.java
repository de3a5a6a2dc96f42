package dev.stardust.chunk.registry.published;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.protocol.ClusterException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collections;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

class RepositoryTest {
    private static final int CHUNK_BYTES = 8192;
    private static final JsonNode CONFIG = JsonNodeFactory.instance.objectNode().put("a", 1);

    private final MemorySite site = new MemorySite();
    private final Repository repository = new Repository(site, 0);
    private final Map<ChunkId, byte[]> chunks = new HashMap<>();
    private ChunkStore store;

    private static final class MemorySite implements Site {
        private final Map<String, byte[]> files = new ConcurrentHashMap<>();
        private final List<String> reads = Collections.synchronizedList(new ArrayList<>());
        private final AtomicInteger writesLeft = new AtomicInteger(Integer.MAX_VALUE);

        @Override
        public Optional<byte[]> read(String path, int maxBytes) {
            reads.add(path);
            return Optional.ofNullable(files.get(path))
                    .map(bytes -> Arrays.copyOf(bytes, Math.min(bytes.length, maxBytes)));
        }

        @Override
        public boolean has(String path, int sizeBytes) {
            return files.containsKey(path) && files.get(path).length == sizeBytes;
        }

        @Override
        public void write(String path, byte[] bytes) throws IOException {
            if (writesLeft.decrementAndGet() < 0) {
                throw new IOException("connection lost");
            }
            files.put(path, bytes);
        }
    }

    @BeforeEach
    void open(@TempDir Path directory) throws IOException {
        store = ChunkStore.open(directory);
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    private ChunkId keep(byte[] content) {
        chunks.put(Blake3.hash(content), content);
        return Blake3.hash(content);
    }

    private ChunkId random(int seed, int length) {
        byte[] content = new byte[length];
        new Random(seed).nextBytes(content);
        return keep(content);
    }

    private ChunkId disk(IntStream seeds) throws IOException {
        Manifest.Builder disk = Manifest.builder(1 << 30);
        seeds.forEachOrdered(
                seed -> disk.add((long) disk.count() * CHUNK_BYTES, CHUNK_BYTES, random(seed, CHUNK_BYTES)));
        ChunkId root = ManifestStore.write(disk.build(), store);
        return keep(store.fetch(root));
    }

    private ImageManifest push(String name, ChunkId disk, ChunkId bootSet) throws IOException {
        return push(name, ImageChunks.list(disk, List.of(), bootSet, chunks::get));
    }

    private ImageManifest push(String name, ImageChunks image) throws IOException {
        NameFile file = new Publisher(
                        repository, ids -> ids.stream().map(chunks::get).toList())
                .upload(name, CONFIG, image, Progress.NONE);
        repository.publish(file);
        return repository.manifest(file.manifest());
    }

    private static ImageChunks only(ChunkId... ids) {
        return new ImageChunks(List.of(), List.of(), List.of(), List.of(ids), 1);
    }

    /** Returns the number of new chunks. */
    private long pull(ImageManifest manifest, ChunkId disk) throws IOException {
        return pull(new Download(repository, manifest, store), disk);
    }

    private Download untrusted(ImageManifest manifest, BitSet progress) throws IOException {
        Download download = new Download(repository, manifest, store);
        download.distrust(progress);
        return download;
    }

    private long pull(Download download, ChunkId disk) throws IOException {
        List<ChunkId> all = download.list(disk, List.of(), null).all();
        long[] left = {0};
        download.fetch(all, (done, total) -> left[0] = total - done);
        assertEquals(0, left[0]);
        for (ChunkId id : all) {
            assertArrayEquals(chunks.get(id), store.fetch(id));
        }
        return download.newChunks();
    }

    private String text(String path) {
        return new String(site.files.get(path), StandardCharsets.UTF_8);
    }

    @Test
    void filesMatchTheGoldenFormat() throws IOException {
        BlobRef index = push("app", only(keep(new byte[] {'a', 'b', 'c'}))).index();
        String abc = "6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85";
        assertEquals("abc", text("blobs/" + abc));
        assertEquals(
                "53445041434b495801000000" + abc + "000000000000000002000200",
                HexFormat.of().formatHex(site.files.get(index.path())));
        String manifest = ("{'format':'stardust-image-manifest','version':1,'config':{'a':1},'index':{'hash':'"
                        + index.hash() + "','size':56},'bootPacks':0,'packs':[{'hash':'" + abc + "','size':3}]}\n")
                .replace('\'', '"');
        ChunkId hash = Blake3.hash(manifest.getBytes(StandardCharsets.UTF_8));
        assertEquals(manifest, text("manifests/" + hash + ".json"));
        assertEquals(
                "{'format':'stardust-image-name','version':1,'name':'app','manifest':'" + hash + "'}\n",
                text("names/app.json").replace('"', '\''));
        assertEquals(
                "{'format':'stardust-recent-images','version':1,'manifests':['" + hash + "']}\n",
                text("recent.json").replace('"', '\''));
        assertEquals(
                "stardust image 1\napp\n" + hash + "\n",
                new String(new NameFile("app", hash).signedBytes(), StandardCharsets.UTF_8));

        site.files.put(
                "names/app.json", text("names/app.json").replace(":1,", ":2,").getBytes(StandardCharsets.UTF_8));
        assertFails("upgrade Stardust", () -> repository.name("app"));
    }

    @Test
    void pinnedVersionKeepsItsSignatureAfterANewerPush() throws IOException {
        NameFile old = new NameFile("app", random(1, 1), "A".repeat(43) + "=", "A".repeat(86) + "==");
        NameFile unsigned = new NameFile("app", random(2, 2));
        repository.publish(old);
        repository.publish(unsigned);
        assertEquals(old, repository.resolve(new ImageAddress("", "app", old.manifest())));
        String path = "names/app." + old.manifest() + ".json";
        assertTrue(Repository.isImageFile(path));

        site.files.put(Repository.versionPath("app", unsigned.manifest()), site.files.get(path));
        assertEquals(unsigned, repository.resolve(new ImageAddress("", "app", unsigned.manifest())));
    }

    @Test
    void largeChunkIsABlobUnderItsOwnId() throws IOException {
        ChunkId large = random(1, FastCdc.MAX_CHUNK_BYTES);
        assertEquals(
                2,
                push("app", only(random(2, 100), large, random(3, 100))).packs().size());
        assertArrayEquals(chunks.get(large), site.files.get("blobs/" + large));
    }

    @Test
    void newVersionMovesOnlyItsNewChunksEvenWithoutRanges() throws IOException {
        ChunkId first = disk(IntStream.range(0, 400));
        ImageManifest original = push("app-1", first, null);
        assertEquals(400, pull(original, first));
        long sent = repository.sentBytes();
        ChunkId second = disk(IntStream.range(0, 400).map(i -> i % 10 == 5 ? -i : i));
        ImageManifest rebuilt = push("app-2", second, null);
        long received = repository.receivedBytes();
        assertEquals(40, pull(rebuilt, second));
        assertTrue(repository.sentBytes() - sent < sent * 0.12);
        assertTrue(repository.receivedBytes() - received < sent * 0.12);
        assertEquals(original, push("app-1", first, null));
    }

    @Test
    void interruptedPushPublishesNothingAndResumes() throws IOException {
        ChunkId disk = disk(IntStream.range(0, 400));
        site.writesLeft.set(3);
        assertFails("again to resume", () -> push("app", disk, null));
        assertEquals(Optional.empty(), repository.name("app"));
        site.writesLeft.set(Integer.MAX_VALUE);
        pull(push("app", disk, null), disk);
        assertEquals(site.files.values().stream().mapToLong(file -> file.length).sum(), repository.sentBytes());
    }

    @Test
    void damagedPackIsNamedAndThePullResumesAfterARepair() throws IOException {
        ChunkId disk = disk(IntStream.range(0, 400));
        ImageManifest manifest = push("app", disk, null);
        String last = manifest.packs().get(4).path();
        site.files.get(last)[0] ^= 1;
        assertFails(last + " is damaged", () -> pull(manifest, disk));
        assertFails(last + " is damaged", () -> repository.warm(manifest, false, Progress.NONE));
        site.files.remove(last);
        assertFails(last + " is missing", () -> pull(manifest, disk));
        assertEquals(400 - 3 * 128, pull(push("app", disk, null), disk));
    }

    @Test
    void warmingStartsWithTheBootSet() throws IOException {
        ChunkId bootSet = keep(new byte[] {(byte) 200, 0, 0, 0, -1, -1, -1, -1});
        ImageManifest manifest = push("app", disk(IntStream.range(0, 400)), bootSet);
        Set<String> boot =
                Set.of(manifest.index().path(), manifest.packs().get(0).path(), "blobs/" + random(200, CHUNK_BYTES));
        site.reads.clear();
        assertEquals(7, repository.warm(manifest, false, Progress.NONE));
        assertEquals(boot, Set.copyOf(site.reads.subList(0, 3)));
        assertEquals(3, repository.warm(manifest, true, Progress.NONE));
    }

    @Test
    void imageCannotClaimALocalDiskByItsId() throws IOException {
        ChunkId local = disk(IntStream.empty());
        assertFails("is incomplete", () -> pull(push("app", only(random(1, 10))), local));
        chunks.put(local, new byte[10]);
        assertFails("is damaged", () -> pull(push("app", only(local)), local));
    }

    @Test
    void untrustedImageMustSupplyChunksThatTheStoreHas() throws IOException {
        ChunkId disk = disk(IntStream.range(0, 3));
        pull(push("app", disk, null), disk);
        site.files.clear();
        ChunkId stored = random(1, CHUNK_BYTES);
        byte[] content = chunks.put(stored, new byte[CHUNK_BYTES]);
        ImageManifest manifest = push("app", disk, null);
        chunks.put(stored, content);

        assertEquals(0, pull(manifest, disk));
        assertFails("is damaged", () -> pull(untrusted(manifest, new BitSet()), disk));
        Download update = untrusted(manifest, new BitSet());
        update.markSupplied(stored);
        assertEquals(0, pull(update, disk));
    }

    @Test
    void untrustedPullResumesWithItsProgress() throws IOException {
        ChunkId disk = disk(IntStream.range(0, 400));
        ImageManifest manifest = push("app", disk, null);
        pull(manifest, disk);
        String last = manifest.packs().get(4).path();
        byte[] withheld = site.files.remove(last);
        BitSet progress = new BitSet();
        assertFails(last + " is missing", () -> pull(untrusted(manifest, progress), disk));
        site.files.put(last, withheld);
        site.reads.clear();
        pull(untrusted(manifest, progress), disk);
        assertEquals(List.of(manifest.index().path(), manifest.packs().get(0).path(), last), site.reads);
    }

    @Test
    void onlyOriginsOnTheSameServerAndPathShareARepository() {
        ImageAddress web = ImageAddress.parse("https://h/images/app@" + ChunkId.ZERO);
        assertTrue(Stream.of("https://h/images/app", "https://h/images/db@" + ChunkId.ZERO)
                .allMatch(web::sharesServerRepositoryWith));
        assertTrue(Stream.of("https://h/other/app", "https://g/images/app", "h/images/app", "VM app", "", null)
                .noneMatch(web::sharesServerRepositoryWith));
        assertFalse(ImageAddress.parse("s3://b/app?endpoint=http://g").sharesServerRepositoryWith("s3://b/app"));
        assertFalse(ImageAddress.parse("/tmp/images/app").sharesServerRepositoryWith("/tmp/images/app"));
    }

    @Test
    void addressesRoundTripAndLeaveOciReferencesAlone() {
        for (String text : List.of(
                "https://h:1/a/app-1.2",
                "./app",
                "/srv/app",
                "s3://bucket/app@" + ChunkId.ZERO + "?endpoint=http://h:1/")) {
            assertEquals(text, ImageAddress.parse(text).toString());
        }
        for (String text : List.of("https://host", "https://host/", "./a/..", "./a/App", "./a/b@12", "a/b")) {
            assertThrows(ClusterException.class, () -> ImageAddress.parse(text), text);
        }
        assertTrue(Stream.of("debian:12", "localhost:5000/a", "s3:1", "http/x").noneMatch(ImageAddress::isLocation));
    }

    @Test
    void mutatedFilesAreRejectedOrYieldCorrectChunks() throws IOException {
        ChunkId disk = disk(IntStream.range(0, 4));
        ImageManifest good = push("app", disk, null);
        byte[] name = new NameFile("app", disk, "A".repeat(43) + "=", "A".repeat(86) + "==").encode();
        long seed = Long.getLong("stardust.fuzz.seed", 37);
        Random random = new Random(seed);
        int rejected = 0;
        for (int i = 0; i < 6000; i++) {
            try {
                switch (i % 3) {
                    case 0 -> NameFile.parse(mutate(name, random), "app", "name");
                    case 1 -> pull(ImageManifest.parse(mutate(good.encode(), random), "manifest"), disk);
                    default -> {
                        BlobRef index = repository.putBlob(
                                mutate(site.files.get(good.index().path()), random));
                        pull(new ImageManifest(CONFIG, index, 0, good.packs()), disk);
                    }
                }
            } catch (DistributionException e) {
                rejected++;
            } catch (RuntimeException e) {
                throw new AssertionError("seed " + seed + ", step " + i, e);
            }
        }
        assertTrue(rejected > 3000 && rejected < 6000, rejected + " rejected");
    }

    private static byte[] mutate(byte[] original, Random random) {
        byte[] bytes = Arrays.copyOf(
                original, random.nextInt(8) == 0 ? random.nextInt(original.length + 50) : original.length);
        for (int n = random.nextInt(2); n >= 0 && bytes.length > 0; n--) {
            bytes[random.nextInt(bytes.length)] =
                    (byte) (random.nextBoolean() ? random.nextInt() : "09-e.[{\"".charAt(random.nextInt(8)));
        }
        return bytes;
    }

    private static void assertFails(String phrase, Executable action) {
        String message = assertThrows(DistributionException.class, action).getMessage();
        assertTrue(message.contains(phrase), message);
    }
}
