package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class QemuFilesTest {
    @Test
    void upgradeIsNoticedAlthoughThePackageKeepsAnOldModificationTime(@TempDir Path directory) throws IOException {
        Path program = Files.writeString(directory.resolve("qemu"), "new");
        Files.setLastModifiedTime(program, FileTime.from(Instant.EPOCH));

        assertTrue(QemuFiles.changedSince(List.of(program), Instant.now().minusSeconds(3_600)));
        assertFalse(QemuFiles.changedSince(List.of(program), Instant.now().plusSeconds(3_600)));
    }
}
