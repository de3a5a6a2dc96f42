package dev.stardust.migration.actor;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.migration.actor.OfferedIndexes.Index;
import dev.stardust.migration.page.KeyedHasher;
import dev.stardust.migration.page.KnownPages;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class OfferedIndexesTest {
    /** Enough pages for an index of two pieces. */
    private static final int PAGES = 9_000;

    @TempDir
    Path directory;

    private OfferedIndexes indexes;
    private final IndexSource target = (id, offset) -> CompletableFuture.completedStage(indexes.piece(id, offset));
    private List<Path> files;

    @BeforeEach
    void leave() throws IOException {
        indexes = new OfferedIndexes(directory);
        byte[] memory = new byte[PAGES * 4096];
        new Random(1).nextBytes(memory);
        files = List.of(Files.write(directory.resolve("left"), memory));
    }

    private byte[] read(IndexSource from, Index index) throws IOException {
        Path file = Files.createTempDirectory(directory, "read").resolve("index");
        IndexDownload.write(from, index, PAGES, file);
        return Files.readAllBytes(file);
    }

    @Test
    void cachesIndexUntilFileChangesAndDownloadsItWhole() throws IOException {
        Index first = indexes.of("web", PAGES, files);
        assertEquals(first, indexes.of("web", PAGES, files));
        Path expected = directory.resolve("expected");
        assertEquals(PAGES, KnownPages.write(files, new KeyedHasher(first.key()), expected));
        assertArrayEquals(Files.readAllBytes(expected), read(target, first));

        Files.setLastModifiedTime(files.get(0), FileTime.fromMillis(1));
        assertNotEquals(first.key(), indexes.of("web", PAGES, files).key());
        assertThrows(IOException.class, () -> read(target, first));
    }

    @Test
    void rejectsPartialIndexAndReturnsEmptyForBadRequests() throws IOException {
        Index index = indexes.of("web", PAGES, files);
        assertThrows(
                IOException.class,
                () -> read((id, offset) -> (offset == 0 ? target : IndexSource.NONE).piece(id, offset), index));
        assertThrows(IOException.class, () -> read(target, new Index(index.id(), Long.MAX_VALUE, index.key())));
        for (long offset : new long[] {-1, index.bytes(), Long.MAX_VALUE}) {
            assertEquals(0, indexes.piece(index.id(), offset).length);
        }
        assertEquals(0, indexes.piece(null, 0).length);
    }
}
