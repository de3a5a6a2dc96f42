package dev.stardust.chunk.offline;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.manifest.Progress;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ForeignDisksTest {
    @TempDir
    Path dir;

    private final byte[] disk = new byte[8 << 20];
    private Path raw;
    private LocalStore store;

    @BeforeEach
    void prepare() throws IOException {
        byte[] data = new byte[1 << 20];
        new Random(1).nextBytes(data);
        System.arraycopy(data, 0, disk, 3 << 20, data.length);
        raw = Files.write(dir.resolve("disk.raw"), disk);
        store = LocalStore.open(dir.resolve("store"));
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    private static void qemuImg(String... arguments) throws Exception {
        List<String> command =
                Stream.concat(Stream.of("qemu-img"), Stream.of(arguments)).toList();
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String text = new String(process.getInputStream().readAllBytes(), java.nio.charset.StandardCharsets.UTF_8);
        assertTrue(process.waitFor(60, TimeUnit.SECONDS) && process.exitValue() == 0, text);
    }

    private String refused(Path image) {
        String message = assertThrows(IOException.class, () -> store.importFile("x", image, false, Progress.NONE))
                .getMessage();
        assertTrue(message.contains(image.toString()), message);
        return message;
    }

    @Test
    void importsACompressedQcow2() throws Exception {
        Path image = dir.resolve("disk.qcow2");
        qemuImg("convert", "-c", "-O", "qcow2", raw.toString(), image.toString());
        store.importFile("q", image, false, Progress.NONE);
        assertEquals(0, store.importFile("r", raw, false, Progress.NONE).newChunks());
        Path out = dir.resolve("out");
        store.export("q", out, Progress.NONE);
        assertArrayEquals(disk, Files.readAllBytes(out));
        assertNothingLeft();
    }

    private void assertNothingLeft() throws IOException {
        try (Stream<Path> left = Files.list(dir.resolve("store/tmp"))) {
            assertEquals(0, left.count());
        }
    }

    private void holdsTheDisk(Path image) throws IOException {
        String name = image.getFileName().toString().toLowerCase(Locale.ROOT).replaceAll("[^a-z0-9]", "-");
        store.importFile(name, image, false, Progress.NONE);
        Path out = dir.resolve("out");
        store.export(name, out, Progress.NONE);
        byte[] got = Files.readAllBytes(out);
        assertArrayEquals(disk, Arrays.copyOf(got, disk.length), name);
        assertTrue(got.length < disk.length + (1 << 20), name + " has " + got.length + " bytes");
        Files.delete(out);
        assertNothingLeft();
    }

    /** The format is detected by content, not by file name. */
    @ParameterizedTest
    @CsvSource({
        "vmdk, ''",
        "vmdk, 'subformat=streamOptimized'",
        "vdi, ''",
        "vdi, 'static=on'",
        "vpc, ''",
        "vpc, 'subformat=fixed'",
        "vhdx, ''"
    })
    void importsDisksOfOtherHypervisors(String format, String options) throws Exception {
        Path image = dir.resolve("downloaded.img");
        List<String> words = new ArrayList<>(List.of("convert", "-O", format));
        if (!options.isEmpty()) {
            words.addAll(List.of("-o", options));
        }
        words.addAll(List.of(raw.toString(), image.toString()));
        qemuImg(words.toArray(String[]::new));
        holdsTheDisk(image);
    }

    private static void run(String... command) throws Exception {
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String text = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertTrue(process.waitFor(60, TimeUnit.SECONDS) && process.exitValue() == 0, text);
    }

    @ParameterizedTest
    @ValueSource(strings = {"gzip", "xz", "zstd", "bzip2"})
    void compressedDisksAreUnpacked(String program) throws Exception {
        Path image = dir.resolve("disk.qcow2");
        qemuImg("convert", "-O", "qcow2", raw.toString(), image.toString());
        for (Path file : List.of(raw, image)) {
            Path packed = dir.resolve("packed-" + file.getFileName());
            run("sh", "-c", program + " -c \"$1\" >\"$2\"", "sh", file.toString(), packed.toString());
            holdsTheDisk(packed);
            Path cut = Files.write(dir.resolve("cut"), Arrays.copyOf(Files.readAllBytes(packed), 5000));
            assertTrue(refused(cut).contains("cut"));
            assertNothingLeft();
        }
    }

    @Test
    void theDiskOfAZipAndOfAnApplianceIsFound() throws Exception {
        Path disk = dir.resolve("box-disk1.vmdk");
        qemuImg("convert", "-O", "vmdk", "-o", "subformat=streamOptimized", raw.toString(), disk.toString());
        Files.writeString(dir.resolve("box.ovf"), "<Envelope/>");
        Path appliance = dir.resolve("box.ova");
        run("tar", "-C", dir.toString(), "-cf", appliance.toString(), "box.ovf", "box-disk1.vmdk");
        holdsTheDisk(appliance);
        Path zip = dir.resolve("box.zip");
        try (ZipOutputStream out = new ZipOutputStream(Files.newOutputStream(zip))) {
            for (Path file : List.of(dir.resolve("box.ovf"), appliance)) {
                out.putNextEntry(new ZipEntry("box/" + file.getFileName()));
                Files.copy(file, out);
            }
        }
        holdsTheDisk(zip);
        run("tar", "-C", dir.toString(), "-cf", appliance.toString(), "box.ovf");
        assertTrue(refused(appliance).contains("without a disk"));
        assertNothingLeft();
    }

    @ParameterizedTest
    @CsvSource({
        "'<!DOCTYPE html><html>404</html>', a web page",
        "'\ufeff  <HTML>', a web page",
        "'%PDF-1.7', a PDF document",
        "'\u007fELF', a Linux program",
        "'#!/bin/sh', a script"
    })
    void rejectsANonDiskAndNamesItsType(String begin, String seems) throws IOException {
        for (int size : new int[] {100, 1024}) {
            byte[] text = Arrays.copyOf(begin.getBytes(StandardCharsets.UTF_8), size);
            Path page = Files.write(dir.resolve("debian.qcow2"), text);
            assertTrue(refused(page).contains("is not a disk image: it seems to be " + seems));
        }
        assertNothingLeft();
    }

    @Test
    void rejectsPlainTextButAcceptsTextPaddedWithZeros() throws IOException {
        Path file = dir.resolve("disk.raw");
        Files.writeString(file, "404: Not Found\n" + "x".repeat(497));
        assertTrue(refused(file).contains("a text file that begins with '404: Not Found'"));
        Files.write(file, Arrays.copyOf("a label".getBytes(StandardCharsets.UTF_8), 512));
        assertEquals(512, store.importFile("label", file, false, Progress.NONE).sizeBytes());
    }

    /** Cloud images come as a tar with only the disk, or with the disk and Vagrant metadata. */
    @Test
    void extractsTheDiskFromACloudImageTar() throws Exception {
        Path cloud = dir.resolve("cloud.tar.gz");
        run("tar", "-C", dir.toString(), "-czSf", cloud.toString(), "./disk.raw");
        holdsTheDisk(cloud);
        Path box = dir.resolve("box.img");
        qemuImg("convert", "-O", "qcow2", raw.toString(), box.toString());
        Files.writeString(dir.resolve("metadata.json"), "{}");
        Path vagrant = dir.resolve("debian.box");
        run("tar", "-C", dir.toString(), "-czf", vagrant.toString(), "metadata.json", "box.img");
        holdsTheDisk(vagrant);
    }

    @Test
    void disksWithPartsInOtherFilesAreRefused() throws Exception {
        Path base = dir.resolve("base.vmdk");
        qemuImg("convert", "-O", "vmdk", raw.toString(), base.toString());
        Path over = dir.resolve("over.vmdk");
        qemuImg("create", "-f", "vmdk", "-b", base.toString(), "-F", "vmdk", over.toString());
        assertTrue(refused(over).contains("another image"));
        Path split = dir.resolve("split.vmdk");
        qemuImg("convert", "-O", "vmdk", "-o", "subformat=monolithicFlat", raw.toString(), split.toString());
        assertTrue(refused(split).contains("another file"));
        assertNothingLeft();
    }

    @Test
    void imagesThatNameOtherFilesAreRefused() throws Exception {
        Path over = dir.resolve("over.qcow2");
        qemuImg("create", "-f", "qcow2", "-b", raw.toString(), "-F", "raw", over.toString());
        assertTrue(refused(over).contains("backing file"));
        Path split = dir.resolve("split.qcow2");
        qemuImg("create", "-f", "qcow2", "-o", "data_file=" + dir.resolve("data"), split.toString(), "1M");
        assertTrue(refused(split).contains("another file"));
        assertNothingLeft();
    }

    @Test
    void rejectsDamagedImagesAndNamesTheFile() throws Exception {
        Path image = dir.resolve("disk.qcow2");
        qemuImg("convert", "-O", "qcow2", raw.toString(), image.toString());
        Path cut = dir.resolve("cut.qcow2");
        Files.write(cut, java.util.Arrays.copyOf(Files.readAllBytes(image), 60));
        assertTrue(refused(cut).contains("cut short"));
        Path newer = Files.copy(image, dir.resolve("newer.qcow2"));
        try (RandomAccessFile file = new RandomAccessFile(newer.toFile(), "rw")) {
            file.seek(4);
            file.writeInt(9);
        }
        assertTrue(refused(newer).contains("version 9"));
        Path wild = Files.copy(image, dir.resolve("wild.qcow2"));
        try (RandomAccessFile file = new RandomAccessFile(wild.toFile(), "rw")) {
            file.seek(40); // where the L1 table lies
            file.writeLong(0x7fff_ffff_ffff_0000L);
        }
        assertTrue(refused(wild).contains("qemu-img failed to read"));
    }
}
