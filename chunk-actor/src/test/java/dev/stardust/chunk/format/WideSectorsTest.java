package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WideSectorsTest {
    @TempDir
    Path dir;

    private Path disk;

    /** As fdisk lays out a disk whose sectors have 4096 bytes. */
    @BeforeEach
    void makeDisk() throws IOException {
        disk = dir.resolve("disk.raw");
        try (RandomAccessFile file = new RandomAccessFile(disk.toFile(), "rw")) {
            file.setLength(64 << 20);
            file.seek(8 << 20);
            file.write(new byte[] {1, 2, 3});
        }
        run("g\nn\n1\n256\n1279\nn\n2\n2048\n\nx\nn\n2\nroot\nr\nw\n", "fdisk", "-b", "4096");
    }

    private String run(String input, String program, String... options) throws IOException {
        List<String> command = Stream.of(
                        Stream.of(Tool.ofSystem(program)), Stream.of(options), Stream.of(disk.toString()))
                .flatMap(words -> words)
                .toList();
        return Tool.run("fdisk", "for a test", command, stdin -> stdin.write(input.getBytes(StandardCharsets.UTF_8)));
    }

    @Test
    void partitionsKeepTheirByteOffsets() throws IOException {
        byte[] before = Files.readAllBytes(disk);
        try (DiskFile given = DiskFile.open(disk, dir.resolve("tmp"));
                DiskFile found = given.forGuests(dir.resolve("tmp"))) {
            assertArrayEquals(before, Files.readAllBytes(disk), "the file itself stays as it was");
            Files.copy(found.path(), disk, java.nio.file.StandardCopyOption.REPLACE_EXISTING);
            assertSame(found, found.forGuests(dir.resolve("tmp")));
        }
        String table = run("", "sfdisk", "--dump");
        assertTrue(table.contains("start=        2048, size=        8192"), table);
        assertTrue(table.contains("start=       16384, size=      112640") && table.contains("name=\"root\""), table);
        byte[] after = Files.readAllBytes(disk);
        assertEquals(2, after[(8 << 20) + 1]);
        try (Stream<Path> left = Files.list(dir.resolve("tmp"))) {
            assertEquals(0, left.count());
        }
    }

    @Test
    void aDamagedTableIsRefused() throws IOException {
        try (RandomAccessFile file = new RandomAccessFile(disk.toFile(), "rw")) {
            file.seek(2 * 4096 + 40);
            file.write(99);
        }
        try (DiskFile given = DiskFile.open(disk, dir.resolve("tmp"))) {
            String refused = assertThrows(IOException.class, () -> given.forGuests(dir.resolve("tmp")))
                    .getMessage();
            assertTrue(refused.startsWith("cannot convert " + disk + " from sectors of 4096"), refused);
        }
    }
}
