package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkStore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FileBoundariesTest {
    @TempDir
    Path directory;

    @Test
    void everySmallFileIsItsOwnChunkAndTheDiskIsUnchanged() throws IOException {
        Path tree = Files.createDirectory(directory.resolve("tree"));
        Random random = new Random(1);
        List<ChunkId> files = new ArrayList<>();
        for (int i = 0; i < 300; i++) {
            byte[] content = new byte[4200 + random.nextInt(3900)];
            random.nextBytes(content);
            Files.write(Files.createDirectories(tree.resolve("d" + i % 7)).resolve("f" + i), content);
            Files.write(tree.resolve("zeros" + i), new byte[i * 50]);
            files.add(Blake3.hash(Arrays.copyOf(content, 8192)));
        }
        try (ChunkStore store = ChunkStore.open(directory.resolve("store"));
                DiskFile disk = DiskFile.open(tree, directory)) {
            ChunkId root = new ImageImporter(store)
                    .importImage(disk, false, Progress.NONE)
                    .root();
            ManifestStore.forEach(root, store, files::remove);
            assertTrue(files.size() <= 3, "only a file that mke2fs has fragmented may be split: " + files.size());
            ManifestFiles.copy(store, root, directory.resolve("copy"));
            assertEquals(-1, Files.mismatch(disk.path(), directory.resolve("copy")));
        }
    }
}
