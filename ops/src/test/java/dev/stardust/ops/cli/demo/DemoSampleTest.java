package dev.stardust.ops.cli.demo;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.format.DiskFile;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Covers the disk that the demo uses without KVM, which a host with KVM would otherwise never test. */
class DemoSampleTest {
    @Test
    void sampleOfAFileSystemCanBeImported(@TempDir Path directory) throws Exception {
        Path image = Files.write(directory.resolve("root.ext4"), new byte[8 << 20]);
        assertEquals(
                0,
                new ProcessBuilder("mke2fs", "-qF", "-t", "ext4", image.toString())
                        .start()
                        .waitFor());

        Path sample = Demo.writeSample(image, 2, directory.resolve("sample.raw"));

        assertEquals(2 << 20, Files.size(sample));
        DiskFile.open(sample, directory).close();
    }
}
