package dev.stardust.vm.host.service;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class BackgroundExportTest {
    @TempDir
    Path directory;

    @Test
    void theFileIsCompleteOnlyOnceTheWorkerHasReleasedIt() throws IOException {
        Path written = Files.writeString(directory.resolve("memory"), "pages");
        NativeFile ofWorker = NativeFile.openWrite(written);
        assertTrue(ofWorker.tryLock());
        int[] polls = {0};
        try (BackgroundExport export = BackgroundExport.take(written, directory.resolve("partial"))) {
            assertTrue(export.await(Duration.ofMinutes(1), () -> ++polls[0] != 2 || close(ofWorker)));
            assertTrue(polls[0] > 2);
            assertEquals("pages", Files.readString(export.path()));
        }
    }

    private static boolean close(NativeFile file) {
        try {
            file.close();
            return true;
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void aWorkerThatDoesNotFinishIsStopped() throws IOException {
        Path written = Files.writeString(directory.resolve("memory"), "pages");
        try (NativeFile ofWorker = NativeFile.openWrite(written);
                BackgroundExport export = BackgroundExport.take(written, directory.resolve("partial"))) {
            assertTrue(ofWorker.tryLock());
            assertFalse(export.await(Duration.ZERO, () -> true));
            assertEquals(0, ofWorker.size());
            assertFalse(Files.exists(export.path()));
        }
    }

    @Test
    void aLinkToAnotherFileIsRefused() throws IOException {
        Path other = Files.writeString(directory.resolve("other"), "kept");
        Path partial = directory.resolve("partial");
        for (Path link : new Path[] {
            Files.createSymbolicLink(directory.resolve("soft"), other),
            Files.createLink(directory.resolve("hard"), other)
        }) {
            assertThrows(IOException.class, () -> BackgroundExport.take(link, partial));
            assertFalse(Files.exists(partial, LinkOption.NOFOLLOW_LINKS));
        }
        assertEquals("kept", Files.readString(other));
    }
}
