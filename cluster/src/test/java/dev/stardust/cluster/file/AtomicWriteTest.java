package dev.stardust.cluster.file;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AtomicWriteTest {
    @TempDir
    Path directory;

    private Path target;

    @BeforeEach
    void writeOldFile() throws IOException {
        target = Files.writeString(directory.resolve("file"), "old");
    }

    @Test
    void readersSeeTheOldContentUntilTheRename() throws IOException {
        AtomicWrite.to(target).stream(out -> {
            out.write('n');
            assertEquals("old", Files.readString(target));
        });
        assertOnlyTargetWith("n");
    }

    @Test
    void aFailureAtAnyStepLeavesOnlyTheOldFile() throws IOException {
        assertThrows(
                IOException.class,
                () -> AtomicWrite.to(target).stream(out -> {
                    throw new IOException("full");
                }));
        assertOnlyTargetWith("old");
        AtomicWrite refused = AtomicWrite.to(target).beforeRename(temporary -> {
            throw new IllegalStateException();
        });
        assertThrows(IllegalStateException.class, () -> refused.write("new"));
        assertOnlyTargetWith("old");
        assertThrows(
                FileAlreadyExistsException.class,
                () -> AtomicWrite.to(target).withoutReplacing().write("new"));
        assertOnlyTargetWith("old");
    }

    @Test
    void aLeftoverIsReplacedAndNotFollowed() throws IOException {
        Files.writeString(directory.resolve("file.tmp"), "from a crash");
        AtomicWrite.to(target).write("new");
        assertOnlyTargetWith("new");
        Files.createSymbolicLink(directory.resolve("file.new"), directory.resolve("other"));
        AtomicWrite.to(target).viaSuffix(".new").write("newer");
        assertOnlyTargetWith("newer");
    }

    @Test
    void aPrivateFileIsPrivateBeforeItHasContent() throws IOException {
        AtomicWrite.to(target).viaPrivateFile("key", ".tmp").stream(out -> {
            Path temporary = files().get(1);
            assertTrue(temporary.getFileName().toString().matches("key[0-9]+\\.tmp"));
            assertEquals("rw-------", mode(temporary));
        });
        assertEquals("rw-------", mode(target));
    }

    @Test
    void anInterruptDoesNotCancelADurableWrite() throws IOException {
        String large = "new".repeat(50_000);
        Thread.currentThread().interrupt();
        try {
            AtomicWrite.to(target).durable().write(large);
        } finally {
            assertTrue(Thread.interrupted());
        }
        assertOnlyTargetWith(large);
    }

    @Test
    void aMissingDirectoryIsReportedByTypeAndKeepsTheCallersFile() throws IOException {
        AtomicWrite write = AtomicWrite.to(directory.resolve("missing/file"));
        assertThrows(NoSuchFileException.class, () -> write.write("new"));
        assertThrows(NoSuchFileException.class, () -> write.publish(target));
        assertOnlyTargetWith("old");
    }

    @Test
    void aLinkMayDangle() throws IOException {
        AtomicWrite.to(target).durable().link(Path.of("missing"));
        assertEquals(Path.of("missing"), Files.readSymbolicLink(target));
    }

    private void assertOnlyTargetWith(String content) throws IOException {
        assertEquals(List.of(target), files());
        assertEquals(content, Files.readString(target));
    }

    private List<Path> files() throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.sorted().toList();
        }
    }

    private static String mode(Path file) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(file));
    }
}
