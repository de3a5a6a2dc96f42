package dev.stardust.chaos.store;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.LabJava;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.FileOpener;
import dev.stardust.chunk.store.Marking;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Compares the report of a garbage collection with the free space of a real Btrfs file system. */
@Tag("soak")
@Timeout(300)
class BtrfsCollectionTest {
    private static final int CHUNK_BYTES = 64 << 10;
    private static final int CHUNKS = 1024;

    @TempDir
    Path directory;

    private Path disk;
    private boolean mounted;
    private final List<ChunkId> ids = new ArrayList<>();

    /** Debian's kernel is older than that of most test hosts, and has Btrfs where they lack it. */
    @Test
    @Timeout(1500)
    void freesWhatItReportsOnDebiansKernel() throws Exception {
        Path java = LabJava.make(directory.resolve("lab"), "crc32c_generic", "btrfs", "loop");
        String output = External.run(
                1200,
                List.of(
                        java.toString(),
                        "--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED",
                        "-cp",
                        System.getProperty("java.class.path"),
                        BtrfsCollectionTest.class.getName()));
        assertTrue(output.contains("passed: nodatacow"), output);
    }

    /** Runs in the lab machine. */
    public static void main(String[] args) throws Exception {
        for (String options : List.of("defaults", "nodatacow")) {
            BtrfsCollectionTest test = new BtrfsCollectionTest();
            test.directory = Files.createTempDirectory(Path.of("/dev/shm"), "btrfs-");
            test.freesWhatItReports(options);
            test.unmount();
            System.out.println("passed: " + options);
        }
    }

    private void requireBtrfs() throws Exception {
        boolean available = run("test $(id -u) = 0 && command -v mkfs.btrfs && test -e /dev/loop-control"
                        + " && { grep -w btrfs /proc/filesystems || modprobe btrfs; } && echo yes || true")
                .endsWith("yes\n");
        assumeTrue(available, "not run here: it needs root, btrfs-progs, and a kernel with Btrfs and loop devices");
        disk = Files.createDirectory(directory.resolve("disk"));
    }

    @AfterEach
    void unmount() throws Exception {
        if (mounted) {
            run("umount disk");
        }
    }

    private String run(String script) {
        return External.run(
                120, List.of("sh", "-c", "PATH=$PATH:/usr/sbin; cd \"$0\"; " + script, directory.toString()));
    }

    private static byte[] data(int seed) {
        byte[] bytes = new byte[CHUNK_BYTES];
        new Random(seed).nextBytes(bytes);
        return bytes;
    }

    private ChunkStore filledStore(String options) throws Exception {
        requireBtrfs();
        run("truncate -s 512M image && mkfs.btrfs -q image && mount -o loop," + options + " image disk");
        mounted = true;
        ChunkStore store = ChunkStore.open(disk.resolve("store"), 32 << 20, FileOpener.REAL);
        for (int i = 0; i < CHUNKS; i++) {
            ids.add(store.put(ByteBuffer.wrap(data(i))));
        }
        store.sync();
        return store;
    }

    /** Returns the reported bytes, after comparing them with the file system. Btrfs copies the blocks at both ends of a hole. */
    private long collect(ChunkStore store, IntPredicate kept) throws Exception {
        run("sync -f disk");
        long before = Files.getFileStore(disk).getUnallocatedSpace();
        Marking marking = store.collector().mark();
        IntStream.range(0, CHUNKS).filter(kept).forEach(i -> marking.keep(ids.get(i)));
        long reported = marking.free().freedBytes();
        long freed = Files.getFileStore(disk).getUnallocatedSpace() - before;
        assertTrue(freed >= reported * 0.95 - (2 << 20), "reported " + reported + " bytes, but freed " + freed);
        for (int i = 0; i < CHUNKS; i++) {
            assertArrayEquals(
                    kept.test(i) ? data(i) : null, store.get(ids.get(i)).orElse(null));
        }
        return reported;
    }

    @ParameterizedTest
    @ValueSource(strings = {"defaults", "nodatacow", "compress=zstd"})
    void freesWhatItReports(String options) throws Exception {
        try (ChunkStore store = filledStore(options)) {
            assertEquals(CHUNKS / 2L * CHUNK_BYTES, collect(store, i -> i % 8 < 4));
            assertEquals(CHUNKS / 4L * CHUNK_BYTES, collect(store, i -> i % 8 < 2));
        }
    }

    @Test
    void reportsNoRetainedSpaceOnAFullDiskAndFreesItLater() throws Exception {
        try (ChunkStore store = filledStore("defaults")) {
            assertThrows(IOException.class, () -> {
                try (OutputStream filler = Files.newOutputStream(disk.resolve("filler"))) {
                    while (true) {
                        filler.write(data(0));
                    }
                }
            });
            run("truncate -s -12M disk/filler");
            assertTrue(collect(store, i -> i % 8 < 4) < 1 << 20);
            run("rm disk/filler; sync -f disk");
            long before = Files.getFileStore(disk).getUnallocatedSpace();
            collect(store, i -> i % 8 < 4);
            long freed = Files.getFileStore(disk).getUnallocatedSpace() - before;
            assertTrue(freed >= 0.9 * CHUNKS / 2 * CHUNK_BYTES, "the next collection freed only " + freed);
        }
    }
}
