package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.Tool;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A truncated or damaged file is refused with its cause, unless none of its data is lost. */
class DamagedInputTest {
    private static final long SEED = 32;
    private static final int RANDOM_CUTS = 10;
    private static final int SECTOR = 512;

    /** Not a multiple of any format's block size, so that the last block is only partly used. */
    private static final int DISK_BYTES = (2 << 20) + 9 * SECTOR;

    @TempDir
    Path dir;

    private final Random random = new Random(SEED);
    private final byte[] disk = new byte[DISK_BYTES];

    @BeforeEach
    void writeDisk() throws IOException {
        for (int i = 0; i < 66_000; i++) {
            // Half of the bits are random, so that clusters are stored compressed.
            disk[i] = (byte) (0x80 | random.nextInt(16));
            disk[DISK_BYTES - 1 - i] = (byte) (0x80 | random.nextInt(16));
        }
        Files.write(dir.resolve("disk.raw"), disk);
    }

    /** Runs a script in the test's directory, and returns the file {@code in} that it creates. */
    private Path create(String script) throws IOException {
        String setUp = "set -e; PATH=$PATH:/usr/sbin; cd \"$1\"; ";
        Tool.run("coreutils", "for a test", List.of("sh", "-c", setUp + script, "sh", dir.toString()));
        return dir.resolve("in");
    }

    private byte[] imported(Path file) throws IOException {
        try (DiskFile opened = DiskFile.open(file, dir.resolve("tmp"))) {
            return Files.readAllBytes(opened.path());
        }
    }

    private void assertRefused(Path file, String cause) throws IOException {
        assertExplained(assertThrows(IOException.class, () -> imported(file)), file, cause);
    }

    private void assertExplained(IOException refusal, Path file, String cause) throws IOException {
        String message = Files.size(file) + " bytes: " + refusal.getMessage();
        assertTrue(message.contains(file.toString()) && message.matches("(?is).*(" + cause + ").*"), message);
        try (Stream<Path> left = Files.list(dir.resolve("tmp"))) {
            assertEquals(List.of(), left.toList());
        }
    }

    /** Returns lengths from {@code least} up, longest first: random ones, whole sectors, powers of two, and the last bytes. */
    private SortedSet<Long> cuts(long least, long size) {
        SortedSet<Long> cuts = new TreeSet<>(Comparator.reverseOrder());
        for (int i = 0; i < RANDOM_CUTS; i++) {
            long length = random.nextLong(size);
            cuts.addAll(List.of(length, length / SECTOR * SECTOR));
        }
        for (long length = 128; length < size; length *= 4) {
            cuts.addAll(List.of(length, size - length));
        }
        cuts.addAll(List.of(size / 2, size - 1, size - 5));
        cuts.removeIf(length -> length < least);
        return cuts;
    }

    private static void truncate(Path file, long length) throws IOException {
        try (RandomAccessFile out = new RandomAccessFile(file.toFile(), "rw")) {
            out.setLength(length);
        }
    }

    private static void overwrite(Path file, long offset, byte... bytes) throws IOException {
        try (RandomAccessFile out = new RandomAccessFile(file.toFile(), "rw")) {
            out.seek(offset);
            out.write(bytes);
        }
    }

    private void assertNoCutLosesData(Path file) throws IOException {
        byte[] whole = imported(file);
        assertArrayEquals(disk, Arrays.copyOf(whole, DISK_BYTES));
        for (long length : cuts(100, Files.size(file))) {
            truncate(file, length);
            try {
                assertTrue(Arrays.equals(whole, imported(file)), "cut to " + length + " bytes");
            } catch (IOException e) {
                assertExplained(e, file, "truncated|cut short");
            }
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "qcow2",
                "qcow2 -o compat=0.10,cluster_size=512",
                "qcow2 -o extended_l2=on",
                "qcow2 -o preallocation=metadata",
                "qcow2 -c",
                "qcow2 -c -o compression_type=zstd",
                "vmdk",
                "vmdk -o subformat=streamOptimized",
                "vdi",
                "vdi -o static=on",
                "vpc",
                "vhdx -o block_size=1M"
            })
    void noCutOfADiskFormatLosesData(String format) throws IOException {
        assertNoCutLosesData(create("qemu-img convert -O " + format + " disk.raw in"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "gzip -c disk.raw >in",
                "(head -c 1000 disk.raw | gzip; tail -c +1001 disk.raw | gzip) >in",
                "xz -0 -c disk.raw >in",
                "zstd -c disk.raw >in",
                "bzip2 -1 -c disk.raw >in",
                "tar -cSf in disk.raw",
                "tar -czf in disk.raw",
                "echo {} >metadata.json; tar -czf in metadata.json disk.raw",
                "echo '<Envelope/>' >a.ovf; qemu-img convert -O vmdk disk.raw a.vmdk; tar -cf in a.ovf a.vmdk"
            })
    @Tag("soak")
    void noCutOfAWrapperLosesData(String script) throws IOException {
        assertNoCutLosesData(create(script));
    }

    @Test
    void noCutOfAZipLosesData() throws IOException {
        assertNoCutLosesData(Files.write(dir.resolve("in"), zip(disk)));
    }

    private static byte[] zip(byte[] content) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (ZipOutputStream out = new ZipOutputStream(bytes)) {
            out.putNextEntry(new ZipEntry("disk.raw"));
            out.write(content);
        }
        return bytes.toByteArray();
    }

    /** VMware writes the grain directory's position into a footer, unlike qemu-img. */
    @Test
    void aStreamOptimizedVmdkNeedsItsFooter() throws IOException {
        Path file = create("qemu-img convert -O vmdk -o subformat=streamOptimized disk.raw in");
        byte[] bytes = Files.readAllBytes(file);
        int end = (bytes.length + SECTOR - 1) / SECTOR * SECTOR;
        ByteBuffer image = ByteBuffer.allocate(end + 3 * SECTOR).order(ByteOrder.LITTLE_ENDIAN);
        image.put(bytes).putLong(end, 1).putInt(end + 12, 3);
        image.put(end + SECTOR, bytes, 0, SECTOR).putLong(56, -1);
        assertNoCutLosesData(Files.write(file, image.array()));
    }

    @Test
    void aFixedVhdNeedsItsFooterAndAllItsData() throws IOException {
        assertRefused(
                create("qemu-img convert -O vpc -o subformat=fixed disk.raw a.vhd; tail -c +513 a.vhd >in"),
                "truncated");
        Path file = dir.resolve("a.vhd");
        for (long length : cuts(100, Files.size(file))) {
            truncate(file, length);
            assertRefused(file, "no VHD footer");
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "truncate -s 4M in; mke2fs -qF -t ext4 in | its file system",
                "truncate -s 300M in; mkfs.xfs -q in | its file system",
                "truncate -s 128M in; mkfs.btrfs -q in | its file system",
                "mformat -C -f 1440 -i in | its file system",
                "truncate -s 4M in; echo 2048,, >table; sfdisk -q in <table | its partition 1",
                "truncate -s 4M in; echo 2048,6111 >table; sfdisk -qX gpt in <table; truncate -s -16896 in | its partition 1",
                "xorriso -as mkisofs -quiet -no-pad -o in disk.raw | ISO 9660"
            })
    void aRawImageThatEndsBeforeItsContentsIsRefused(String script, String cause) throws IOException {
        Path file = create(script);
        DiskFile.open(file, dir.resolve("tmp")).close();
        // xorriso pads to 64 KiB even without its usual padding.
        long padding = script.startsWith("xorriso") ? 64 << 10 : 0;
        for (long length : cuts(128 << 10, Files.size(file) - padding)) {
            truncate(file, length);
            assertRefused(file, "truncated.*" + cause);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"qemu-img convert -O qcow2 disk.raw whole", "truncate -s 4M whole; mke2fs -qF whole"})
    void aTruncatedDiskIsFoundInsideAnIntactWrapperAndInAStream(String script) throws IOException {
        assertRefused(create(script + "; head -c 400k whole >cut; gzip -c cut >in"), "truncated");
        byte[] cut = Files.readAllBytes(dir.resolve("cut"));
        String message = assertThrows(
                        IOException.class,
                        () -> DiskFile.open(new ByteArrayInputStream(cut), "stdin", dir.resolve("tmp")))
                .getMessage();
        assertTrue(message.startsWith("stdin is truncated"), message);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                // The L1 table is last, and not padded to a cluster.
                "qemu-img create -qf qcow2 in 8M",
                // The unused part of the last block is missing.
                "qemu-img convert -O qcow2 disk.raw in; truncate -s -60928 in",
                "qemu-img convert -O vmdk disk.raw in; truncate -s -60928 in",
                "qemu-img convert -O vdi disk.raw in; truncate -s -1043968 in",
                // The last compressed cluster ends inside a sector; only the first subcluster is allocated.
                "qemu-img create -qf qcow2 in 1M; qemu-io -c 'write -c -P 129 0 64k' in",
                "qemu-img create -qf qcow2 -o compression_type=zstd in 1M; qemu-io -c 'write -c -P 129 0 64k' in",
                "qemu-img create -qf qcow2 -o extended_l2=on in 1M; qemu-io -c 'write -P 129 0 2k' in",
                // Trimmed after the last partition, and after the file system in it.
                "truncate -s 8M in; echo 2048,2048 | sfdisk -qX gpt in; truncate -s 2M in",
                "truncate -s 8M in; echo 2048,, | sfdisk -q in; mke2fs -qF -E offset=1048576 in 2M; truncate -s 3M in",
                // The padding is counted in the volume size, but missing.
                "xorriso -as mkisofs -quiet -o in disk.raw; truncate -s -300k in",
                "xorriso -as mkisofs -quiet -o in disk.raw --protective-msdos-label; truncate -s -300k in",
                // Padding or a signature after the compressed data.
                "(gzip -c disk.raw; head -c 100k /dev/zero; echo signature) >in",
                // An OVA without the end marker of tar.
                "echo '<Envelope/>' >a.ovf; tar -b 1 -cf in a.ovf disk.raw; truncate -s -1024 in"
            })
    void filesThatEndEarlyByDesignAreImported(String script) throws IOException {
        assertEquals(0, imported(create(script)).length % SECTOR);
    }

    @Test
    void checksumsOfWrappersAreVerified() throws IOException {
        Path file = create("tar -czf in disk.raw");
        overwrite(file, Files.size(file) - 8, new byte[4]);
        assertRefused(file, "gzip data is truncated or corrupt");

        byte[] zip = zip(disk);
        zip[new String(zip, StandardCharsets.ISO_8859_1).lastIndexOf("PK\1\2") + 16]++;
        assertRefused(Files.write(file, zip), "checksum in the zip");

        create("echo '<Envelope/>' >a.ovf; sha256sum --tag disk.raw >a.mf; tar -cf in a.ovf disk.raw a.mf");
        assertArrayEquals(disk, imported(file));
        overwrite(file, 1 << 20, (byte) 1);
        assertRefused(file, "checksum in the OVA's manifest");

        create("qemu-img convert -O qcow2 disk.raw in");
        overwrite(file, 79, (byte) 2);
        assertRefused(file, "marked it as corrupt");
    }

    private void readTree(Path archive) throws IOException {
        Path directory = Files.createDirectories(dir.resolve("tmp"));
        try (Spool spool = new Spool(directory, ArchiveImage.MAX_BYTES)) {
            ArchiveImage.read(archive, spool, directory);
        }
    }

    private void assertTreeRefused(byte[] archive, String cause) throws IOException {
        Path file = Files.write(dir.resolve("in"), archive);
        assertExplained(assertThrows(IOException.class, () -> readTree(file), archive.length + " bytes"), file, cause);
    }

    private byte[] tree() {
        return new TestTar()
                .file("a", "a")
                .file("b", 0644, 0, 0, Arrays.copyOf(disk, 5000))
                .file("c", "c")
                .bytes();
    }

    @Test
    void everyCutOfAnArchiveOfFilesIsRefused() throws IOException {
        for (byte[] tar : List.of(tree(), TestOci.dockerArchive(tree()))) {
            byte[] packed = TestOci.gzip(tar);
            for (long length : cuts(100, packed.length)) {
                assertTreeRefused(Arrays.copyOf(packed, (int) length), "truncated");
            }
            for (long length : cuts(SECTOR, tar.length - 3 * SECTOR)) {
                assertTreeRefused(Arrays.copyOf(tar, (int) length), "truncated|cut short");
            }
        }
    }

    /** The last member of a stargz layer is empty, and has an extra field that is not made of subfields. */
    @Test
    void aGzipMemberMayHaveAFreeFormExtraField() throws IOException {
        byte[] empty = TestOci.gzip(new byte[0]);
        byte[] extra = "0000000000000400STARGZ".getBytes(StandardCharsets.US_ASCII);
        empty[3] |= 4;
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        bytes.write(TestOci.gzip(disk));
        bytes.write(empty, 0, 10);
        bytes.write(new byte[] {(byte) extra.length, 0});
        bytes.write(extra);
        bytes.write(empty, 10, empty.length - 10);
        Path file = Files.write(dir.resolve("in"), bytes.toByteArray());
        assertArrayEquals(disk, imported(file));

        truncate(file, Files.size(file) - empty.length);
        assertRefused(file, "truncated");
    }

    @Test
    void aQcow2WhoseClustersAllOverlapAtItsEndIsRefused() throws IOException {
        Path file = create("qemu-img create -qf qcow2 in 64M; qemu-io -c 'write -c -P 129 0 64k' in");
        ByteBuffer image = ByteBuffer.wrap(Files.readAllBytes(file));
        int l2 = (int) image.getLong((int) image.getLong(40));
        long entry = image.getLong(l2) | 1L << 54; // One more sector, which lies beyond the end of the file.
        for (int i = 0; i < 1024; i++) {
            image.putLong(l2 + i * Long.BYTES, entry);
        }
        assertRefused(Files.write(file, image.array()), "clusters overlap");
    }

    @Test
    void aDamagedTarHeaderIsRefused() throws IOException {
        byte[] tar = tree();
        tar[2 * SECTOR] = 'x';
        assertTreeRefused(tar, "wrong checksum");
        Arrays.fill(tar, 2 * SECTOR, 3 * SECTOR, (byte) 0);
        assertTreeRefused(tar, "header is blank");
    }

    @Test
    void aLayerWithADigestNeedsNoEndMarker() throws IOException {
        byte[] layer = Arrays.copyOf(tree(), tree().length - 2 * SECTOR);
        assertTreeRefused(layer, "end marker is missing");
        readTree(Files.write(dir.resolve("in"), TestOci.dockerArchive(layer)));
    }
}
