package dev.stardust.vm.boot;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.chunk.volume.Volume;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ExtUsageTest {
    private static final int MIB = 1 << 20;

    @TempDir
    private Path directory;

    private record FileVolume(NativeFile file, long sizeBytes) implements Volume {
        @Override
        public void read(long offset, long address, int length) throws IOException {
            file.read(offset, address, length);
        }

        @Override
        public void write(long offset, long address, int length) {
            throw new UnsupportedOperationException();
        }

        @Override
        public void zero(long offset, long length) {
            throw new UnsupportedOperationException();
        }

        @Override
        public void flush() {}

        @Override
        public void close() throws IOException {
            file.close();
        }
    }

    private Path format(String options, int files, int fileBytes) throws IOException {
        Path content = Files.createTempDirectory(directory, "content");
        byte[] data = new byte[fileBytes];
        Arrays.fill(data, (byte) 1);
        for (int i = 0; i < files; i++) {
            Files.write(content.resolve("f" + i), data);
        }
        Path image = Files.createTempFile(directory, "image", "");
        List<String> command =
                new ArrayList<>(List.of(Tool.ofSystem("mkfs.ext4"), "-q", "-F", "-m", "0", "-d", content.toString()));
        command.addAll(List.of(options.split(" ")));
        command.addAll(List.of(image.toString(), "64M"));
        Tool.run("e2fsprogs", "to format a volume", command);
        return image;
    }

    private static Optional<ExtUsage> measure(Path image) throws IOException {
        try (Volume volume = new FileVolume(NativeFile.openRead(image), Files.size(image))) {
            return ExtUsage.of(volume);
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "-b 4096",
                "-b 1024 -O ^64bit",
                "-b 1024 -g 1024 -O meta_bg,^resize_inode",
                "-b 4096 -C 16384 -O bigalloc"
            })
    void countsTheDataInEachLayout(String options) throws IOException {
        ExtUsage empty = measure(format(options, 0, 0)).orElseThrow();
        ExtUsage filled = measure(format(options, 30, MIB)).orElseThrow();

        assertEquals(30.0, (double) (filled.usedBytes() - empty.usedBytes()) / MIB, 0.2);
        assertTrue(
                empty.usedPercent() <= 3 && filled.usedPercent() > 50 && filled.usedPercent() < 70,
                empty + ", " + filled);
    }

    @Test
    void aFileSystemWithoutFreeInodesIsFull() throws IOException {
        assertEquals(100, measure(format("-b 4096 -N 64", 53, 1)).orElseThrow().usedPercent());
    }

    @Test
    void aHostileSuperblockGivesNoResultOrOneWithinTheDisk() throws IOException {
        Path image = format("-b 4096", 0, 0);
        Random random = new Random(1);
        int[] fields = {0, 4, 8, 0x14, 0x18, 0x1c, 0x20, 0x60, 0x64, 0xfe, 0x104, 0x150, 0x154, 0x248};
        try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
            byte[] intact = new byte[2048];
            file.readFully(intact);
            for (int round = 0; round < 2_000; round++) {
                byte[] changed = intact.clone();
                for (int i = 0; i <= round % 3; i++) {
                    changed[1024 + fields[random.nextInt(fields.length)] + random.nextInt(4)] =
                            (byte) (random.nextBoolean() ? 0 : random.nextInt());
                }
                file.seek(0);
                file.write(changed);
                measure(image)
                        .ifPresent(usage -> assertTrue(
                                usage.usedBytes() >= 0
                                        && usage.usedBytes() <= usage.sizeBytes()
                                        && usage.sizeBytes() <= 64 * MIB
                                        && usage.usedPercent() >= 0
                                        && usage.usedPercent() <= 100,
                                usage.toString()));
            }
        }
    }
}
