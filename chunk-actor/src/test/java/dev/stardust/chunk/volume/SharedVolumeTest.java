package dev.stardust.chunk.volume;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.SegmentReader;
import dev.stardust.chunk.testing.Child;
import dev.stardust.chunk.tier.memory.SharedDisks;
import dev.stardust.chunk.tier.memory.SharedView;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SharedVolumeTest {
    private static final int SIZE = 24 << 20;
    private static final long LIMIT = 1 << 30;

    @TempDir
    Path dir;

    /** On an in-memory file system, as on a node. */
    private Path directory;

    private ChunkStore store;
    private SegmentReader reader;
    private byte[] image;
    private ImportResult imported;
    private Path extents;
    private SharedDisks disks;

    @BeforeEach
    void importAnImage() throws IOException {
        directory = Files.createTempDirectory(Path.of("/dev/shm"), "stardust-test-");
        store = ChunkStore.open(dir.resolve("segments"));
        reader = new SegmentReader(dir.resolve("segments"), store.uuid());
        image = new byte[SIZE];
        System.arraycopy(Disks.random(1, SIZE - (2 << 20)), 0, image, 1 << 20, SIZE - (2 << 20));
        Files.write(dir.resolve("image"), image);
        imported = new ImageImporter(store).importImage(dir.resolve("image"), Progress.NONE);
        extents = dir.resolve("disk-0.extents");
        ExtentMap.write(extents, imported.manifest(), imported.root(), store);
        disks = new SharedDisks(directory, store, LIMIT);
    }

    @AfterEach
    void close() throws Exception {
        disks.close();
        reader.close();
        store.close();
        assertEquals(List.of(), names());
        Files.delete(directory);
    }

    private List<String> names() throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString()).toList();
        }
    }

    private Optional<SharedView> view() throws IOException {
        return SharedView.open(
                directory,
                imported.root(),
                imported.manifest().sizeBytes(),
                imported.manifest().count());
    }

    private SharedVolume open(List<Integer> missed) throws IOException {
        return SharedVolume.of(ManifestVolume.of(ExtentMap.open(extents), reader), view().orElseThrow(), missed::add);
    }

    private static int[] ints(List<Integer> list) {
        return list.stream().mapToInt(Integer::intValue).toArray();
    }

    private int[] all() {
        return IntStream.range(0, imported.manifest().count()).toArray();
    }

    private void awaitFilled(long bytes) {
        eventually(() -> assertEquals(bytes, disks.filledBytes()));
    }

    private long dataBytes() {
        return IntStream.of(all()).mapToLong(imported.manifest()::length).sum();
    }

    private void fillAll() throws Exception {
        disks.use("a", imported.root(), imported.manifest());
        disks.use("b", imported.root(), imported.manifest());
        disks.want(imported.root(), all());
        awaitFilled(dataBytes());
        try (SharedView view = view().orElseThrow()) {
            eventually(() ->
                    assertTrue(IntStream.range(0, imported.manifest().count()).allMatch(view::has)));
        }
    }

    @Test
    void oneReadersMissesBecomeHitsForTheNext() throws Exception {
        disks.use("a", imported.root(), imported.manifest());
        List<Integer> missed = new ArrayList<>();
        try (SharedVolume first = open(missed)) {
            assertArrayEquals(Arrays.copyOf(image, 5 << 20), Disks.read(first, 0, 5 << 20));
            assertFalse(missed.isEmpty());
            disks.want(imported.root(), ints(missed));
            assertEquals(0, disks.filledBytes(), "one reader has nobody to share with");

            disks.use("b", imported.root(), imported.manifest());
            long bytes = missed.stream()
                    .distinct()
                    .mapToLong(i -> imported.manifest().length(i))
                    .sum();
            awaitFilled(bytes);
            fillAll();
            List<Integer> none = new ArrayList<>();
            try (SharedVolume second = open(none)) {
                assertArrayEquals(image, Disks.readAll(second));
                assertEquals(List.of(), none);
                assertArrayEquals(image, Disks.readAll(first));
            }
        }
    }

    @Test
    void mappingsStayValidAfterTheCacheIsDropped() throws Exception {
        fillAll();
        try (SharedVolume volume = open(new ArrayList<>())) {
            disks.release("a");
            assertEquals(1, names().size());
            disks.release("b");
            eventually(() -> assertEquals(List.of(), names()));
            assertArrayEquals(image, Disks.readAll(volume));
        }
        assertEquals(Optional.empty(), view());
        awaitFilled(0);
    }

    @Test
    void respectsTheMemoryLimit() throws Exception {
        disks.close();
        disks = new SharedDisks(directory, store, 3 << 20);
        disks.use("a", imported.root(), imported.manifest());
        disks.use("b", imported.root(), imported.manifest());
        disks.want(imported.root(), all());
        disks.want(imported.root(), new int[] {-1, 1 << 30});
        disks.want(ChunkId.ZERO, all());
        disks.close();
        assertTrue(disks.filledBytes() <= 3 << 20);
    }

    @Test
    void aFileThatIsNotTheDiskIsRefused() throws Exception {
        disks.use("a", imported.root(), imported.manifest());
        Path file = directory.resolve(names().get(0));
        assertThrows(
                IOException.class,
                () -> SharedView.open(
                        directory,
                        imported.root(),
                        imported.manifest().sizeBytes() - 4096,
                        imported.manifest().count()));
        byte[] bytes = Files.readAllBytes(file);
        bytes[30] ^= 1;
        Files.write(file, bytes);
        assertThrows(IOException.class, this::view);
    }

    /**
     * Reads the whole disk and prints statistics. Arguments: the segments, the extent map, and the cache directory or
     * "-".
     */
    static final class Reader {
        public static void main(String[] args) throws IOException {
            ExtentMap map = ExtentMap.open(Path.of(args[1]));
            SegmentReader reader = new SegmentReader(Path.of(args[0]), map.store());
            boolean shared = !args[2].equals("-");
            Volume volume = shared
                    ? SharedVolume.of(
                            ManifestVolume.of(map, reader),
                            SharedView.open(Path.of(args[2]), map.manifest(), map.sizeBytes(), map.count())
                                    .orElseThrow(),
                            missed -> {})
                    : ManifestVolume.of(map, reader);
            long before = readBytes();
            byte[] content = Disks.readAll(volume);
            System.out.println("read " + (readBytes() - before));
            System.out.println("segments " + openSegments());
            System.out.println("content " + Arrays.hashCode(content));
            System.out.println("ready 0");
            System.in.read(); // The other reader has mapped the disk by now.
            System.out.println("rss " + ofDisk("Rss:"));
            System.out.println("pss " + ofDisk("Pss:"));
        }

        /**
         * Counts open segments. The process's disk reads alone prove nothing, because it may also have read its own
         * classes.
         */
        private static long openSegments() throws IOException {
            try (Stream<Path> open = Files.list(Path.of("/proc/self/fd"))) {
                return open.filter(Reader::isSegment).count();
            }
        }

        private static boolean isSegment(Path descriptor) {
            try {
                return Files.readSymbolicLink(descriptor).toString().endsWith(".seg");
            } catch (IOException e) {
                return false; // The descriptor was closed meanwhile, so it was not a segment.
            }
        }

        private static long readBytes() throws IOException {
            return Files.readAllLines(Path.of("/proc/self/io")).stream()
                    .filter(line -> line.startsWith("read_bytes:"))
                    .mapToLong(Reader::number)
                    .sum();
        }

        /** Returns a field of /proc/self/smaps for the shared disk's mapping, in KiB. */
        private static long ofDisk(String field) throws IOException {
            boolean inside = false;
            long sum = 0;
            for (String line : Files.readAllLines(Path.of("/proc/self/smaps"))) {
                if (line.matches("[0-9a-f]+-[0-9a-f]+ .*")) {
                    inside = line.endsWith(".disk");
                } else if (inside && line.startsWith(field)) {
                    sum += number(line);
                }
            }
            return sum;
        }

        private static long number(String line) {
            return Long.parseLong(line.replaceAll("\\D", ""));
        }
    }

    private void dropSegmentsFromTheCache() throws Exception {
        try (Stream<Path> files = Files.list(dir.resolve("segments"))) {
            for (Path file :
                    files.filter(path -> path.toString().endsWith(".seg")).toList()) {
                Process drop = new ProcessBuilder("dd", "if=" + file, "iflag=nocache", "count=0", "status=none")
                        .inheritIO()
                        .start();
                assertTrue(drop.waitFor(60, TimeUnit.SECONDS) && drop.exitValue() == 0);
            }
        }
    }

    private Map<String, Long> told(Child.Talking child, String until) throws IOException {
        return child.numbersUntil(until);
    }

    @Test
    void aSecondReaderSharesTheMemoryWithoutDiskReads() throws Exception {
        fillAll();
        store.close();
        dropSegmentsFromTheCache();
        String segments = dir.resolve("segments").toString();
        try (Child.Talking first = Child.talking(Reader.class, segments, extents.toString(), directory.toString());
                Child.Talking second =
                        Child.talking(Reader.class, segments, extents.toString(), directory.toString())) {
            for (Child.Talking child : List.of(first, second)) {
                Map<String, Long> told = told(child, "ready");
                assertEquals(0, told.get("segments"));
                assertEquals(Arrays.hashCode(image), told.get("content"));
            }
            first.say("\n");
            Map<String, Long> memory = told(first, "pss");
            assertTrue(memory.get("rss") * 1024 >= dataBytes(), memory.toString());
            // This process filled the cache, but maps only its header.
            assertTrue(memory.get("pss") <= memory.get("rss") / 2 + 64, memory.toString());
        }
        dropSegmentsFromTheCache();
        try (Child.Talking alone = Child.talking(Reader.class, segments, extents.toString(), "-")) {
            Map<String, Long> told = told(alone, "ready");
            assertTrue(told.get("segments") > 0, told.toString());
            assertTrue(told.get("read") >= dataBytes(), "the cache was not dropped: " + told);
            assertEquals(Arrays.hashCode(image), told.get("content"));
        }
        store = ChunkStore.open(dir.resolve("segments"));
    }
}
