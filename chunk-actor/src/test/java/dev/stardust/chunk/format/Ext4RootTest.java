package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.Tool;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class Ext4RootTest {
    @Test
    void theRootGetsTheOwnerAndModeOfADirectoryOrItsArchive(@TempDir Path directory) throws Exception {
        Path source = Files.createDirectory(directory.resolve("data"));
        Files.setPosixFilePermissions(source, PosixFilePermissions.fromString("rwx--x---"));
        Path archive = directory.resolve("data.tar");
        Tool.run(
                "tar",
                "for a test",
                List.of(
                        "tar",
                        "--owner=:70000",
                        "--group=:999",
                        "--mode=750",
                        "-cf",
                        archive.toString(),
                        "-C",
                        source.toString(),
                        "."));
        Path image = Files.createFile(directory.resolve("image"));
        Ext4.make(source, image);

        Ext4Root.copy(source, image);
        assertTrue(list(image).contains("/2/040710/"), list(image));
        assertFalse(list(image).contains("lost+found"), list(image));

        Ext4Root.copy(archive, image);
        assertTrue(list(image).contains("/2/040750/70000/999/./"), list(image));

        try (DiskFile disk = DiskFile.open(archive, directory.resolve("temporary"))) {
            disk.copyRootOf(archive);
            assertTrue(list(disk.path()).contains("/2/040750/70000/999/./"));
        }
    }

    private static String list(Path image) throws Exception {
        return Tool.run(
                "e2fsprogs", "for a test", List.of(Tool.ofSystem("debugfs"), "-R", "ls -p /", image.toString()));
    }
}
