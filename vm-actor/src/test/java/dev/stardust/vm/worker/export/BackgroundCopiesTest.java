package dev.stardust.vm.worker.export;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class BackgroundCopiesTest {
    private static final int BYTES = 4 << 20;

    @TempDir
    Path directory;

    private final byte[] content = new byte[BYTES];
    private final List<Runnable> tasks = new ArrayList<>();

    /** Starts the copy of a memory, and closes that memory before the copy has run. */
    private Path start() throws IOException {
        Path file = directory.resolve("memory");
        new Random(1).nextBytes(content);
        try (GuestMemory memory = GuestMemory.create(BYTES)) {
            memory.write(0, content);
            DirtyBitmap pages = DirtyBitmap.forBytes(BYTES);
            pages.setAll();
            BackgroundCopies.start(file, memory, pages, tasks::add);
        }
        return file;
    }

    @Test
    void theCopyOutlivesTheMemoryAndLocksItsFileUntilItIsComplete() throws IOException {
        Path path = start();
        try (NativeFile file = NativeFile.openRead(path)) {
            assertFalse(file.tryLock());
            tasks.forEach(Runnable::run);
            assertTrue(file.tryLock());
        }
        assertArrayEquals(content, Files.readAllBytes(path));
    }

    @Test
    void truncatingTheFileCancelsTheCopy() throws IOException {
        try (NativeFile file = NativeFile.openWrite(start())) {
            file.truncate(0);
            tasks.forEach(Runnable::run);
            assertEquals(0, file.size());
        }
    }
}
