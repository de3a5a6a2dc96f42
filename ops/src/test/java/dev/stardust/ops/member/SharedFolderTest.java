package dev.stardust.ops.member;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chunk.file.ProcessUser;
import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SharedFolderTest {
    @TempDir
    Path dir;

    private Path memory;

    @BeforeEach
    void makeFolders() throws IOException {
        memory = Files.createDirectory(dir.resolve("memory"));
        Files.createDirectory(dir.resolve("a"));
        Files.createDirectory(dir.resolve("b"));
    }

    private List<Path> folders() throws IOException {
        try (Stream<Path> all = Files.list(memory)) {
            return all.sorted().toList();
        }
    }

    @Test
    void eachNodeHasItsOwnLinkedDirectoryThatIsRemovedOnClose() throws IOException {
        try (SharedFolder a = SharedFolder.create(dir.resolve("a"), memory);
                SharedFolder b = SharedFolder.create(dir.resolve("b"), memory)) {
            assertNotEquals(a.path(), b.path());
            Files.writeString(a.path().resolve("x.disk"), "x");
            assertEquals("x", Files.readString(dir.resolve("a/shared/x.disk")));
            assertFalse(Files.exists(dir.resolve("b/shared/x.disk")));
        }
        assertEquals(List.of(), folders());
        assertFalse(Files.isSymbolicLink(dir.resolve("a/shared")));
    }

    @Test
    void leftoversOfAKilledNodeAreRemovedAtItsRestartOrOnceItsDataIsGone() throws IOException {
        SharedFolder killed = SharedFolder.create(dir.resolve("a"), memory);
        Files.writeString(killed.path().resolve("x.disk"), "x");
        try (SharedFolder other = SharedFolder.create(dir.resolve("b"), memory)) {
            assertTrue(Files.exists(killed.path().resolve("x.disk")), "its node may be running");
            assertNotEquals(killed.path(), other.path());
        }
        SharedFolder again = SharedFolder.create(dir.resolve("a"), memory);
        assertEquals(killed.path(), again.path());
        assertFalse(Files.exists(again.path().resolve("x.disk")));

        SharedFolder.removeLeft(dir.resolve("a"));
        SharedFolder.removeLeft(dir.resolve("a"));
        assertEquals(List.of(), folders());
        SharedFolder.create(dir.resolve("a"), memory);
        Files.delete(dir.resolve("a/shared"));
        Files.delete(dir.resolve("a"));
        Files.createDirectory(memory.resolve("stardust-being-made"));
        SharedFolder.create(dir.resolve("b"), memory).close();
        assertEquals(List.of(memory.resolve("stardust-being-made")), folders());
    }

    @Test
    void aDirectoryOfAnotherUserIsNeverUsed() throws IOException {
        assumeTrue(ProcessUser.isRoot(), "not run here: changing the owner needs root");
        Path taken = SharedFolder.create(dir.resolve("a"), memory).path();
        Files.setAttribute(taken, "unix:uid", 65_534);

        try (SharedFolder own = SharedFolder.create(dir.resolve("a"), memory)) {
            assertNotEquals(taken, own.path());
            assertEquals(own.path(), Files.readSymbolicLink(dir.resolve("a/shared")));
            assertFalse(OwnerOnly.isExposed(own.path()));
        }
        assertEquals(List.of(taken), folders());
    }

    @Test
    void survivingWorkersKeepTheSameDirectoryAfterARestart() throws IOException {
        Files.createDirectories(dir.resolve("a/workers/w-1"));
        SharedFolder before = SharedFolder.create(dir.resolve("a"), memory);
        Files.writeString(before.path().resolve("x.disk"), "x");
        Object inode = Files.getAttribute(before.path(), "unix:ino");
        before.close();
        assertFalse(Files.exists(before.path().resolve("x.disk")));
        SharedFolder after = SharedFolder.create(dir.resolve("a"), memory);
        assertEquals(inode, Files.getAttribute(after.path(), "unix:ino"), "they may read in no other");
        SharedFolder.removeLeft(dir.resolve("a"));
        assertEquals(List.of(), folders());
    }
}
