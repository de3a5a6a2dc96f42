package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskDirectoryTest {
    @Test
    void listsADirectoryAgainThatWasReplacedMeanwhile(@TempDir Path volumes) throws IOException {
        Path volume = Files.createDirectory(volumes.resolve("data"));
        Path next = Files.createDirectory(volumes.resolve("next"));
        Files.createLink(next.resolve("delta"), Files.createFile(volume.resolve("delta")));
        Files.createFile(next.resolve("delta.1"));

        List<Path> files = DiskDirectory.list(volume, file -> {
            if (Files.exists(next)) {
                Files.move(volume, volumes.resolve("former"));
                Files.move(next, volume);
            }
            return true;
        });

        assertEquals(
                List.of(volume.resolve("delta"), volume.resolve("delta.1")),
                files.stream().sorted().toList());
    }
}
