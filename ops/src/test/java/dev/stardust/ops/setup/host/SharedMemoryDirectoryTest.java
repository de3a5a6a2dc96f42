package dev.stardust.ops.setup.host;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SharedMemoryDirectoryTest {
    @TempDir
    Path dir;

    private Path memory;

    @BeforeEach
    void makeDirectories() throws IOException {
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
        try (SharedMemoryDirectory a = SharedMemoryDirectory.create(dir.resolve("a"), memory);
                SharedMemoryDirectory b = SharedMemoryDirectory.create(dir.resolve("b"), memory)) {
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
        SharedMemoryDirectory killed = SharedMemoryDirectory.create(dir.resolve("a"), memory);
        Files.writeString(killed.path().resolve("x.disk"), "x");
        try (SharedMemoryDirectory other = SharedMemoryDirectory.create(dir.resolve("b"), memory)) {
            assertTrue(Files.exists(killed.path().resolve("x.disk")), "its node may be running");
            assertNotEquals(killed.path(), other.path());
        }
        SharedMemoryDirectory again = SharedMemoryDirectory.create(dir.resolve("a"), memory);
        assertEquals(killed.path(), again.path());
        assertFalse(Files.exists(again.path().resolve("x.disk")));

        SharedMemoryDirectory.removeLeft(dir.resolve("a"));
        SharedMemoryDirectory.removeLeft(dir.resolve("a"));
        assertEquals(List.of(), folders());
        SharedMemoryDirectory.create(dir.resolve("a"), memory);
        Files.delete(dir.resolve("a/shared"));
        Files.delete(dir.resolve("a"));
        Files.createDirectory(memory.resolve("stardust-being-made"));
        SharedMemoryDirectory.create(dir.resolve("b"), memory).close();
        assertEquals(List.of(memory.resolve("stardust-being-made")), folders());
    }

    @Test
    void aDirectoryOfAnotherUserIsNeverUsed() throws IOException {
        assumeTrue(ProcessUser.isRoot(), "not run here: changing the owner needs root");
        Path taken = SharedMemoryDirectory.create(dir.resolve("a"), memory).path();
        Files.setAttribute(taken, "unix:uid", 65_534);

        try (SharedMemoryDirectory own = SharedMemoryDirectory.create(dir.resolve("a"), memory)) {
            assertNotEquals(taken, own.path());
            assertEquals(own.path(), Files.readSymbolicLink(dir.resolve("a/shared")));
            assertFalse(OwnerOnly.isExposed(own.path()));
        }
        assertEquals(List.of(taken), folders());
    }

    @Test
    void survivingWorkersKeepTheSameDirectoryAfterARestart() throws IOException {
        Files.createDirectories(dir.resolve("a/workers/w-1"));
        SharedMemoryDirectory before = SharedMemoryDirectory.create(dir.resolve("a"), memory);
        Files.writeString(before.path().resolve("x.disk"), "x");
        Object inode = Files.getAttribute(before.path(), "unix:ino");
        before.close();
        assertFalse(Files.exists(before.path().resolve("x.disk")));
        SharedMemoryDirectory after = SharedMemoryDirectory.create(dir.resolve("a"), memory);
        assertEquals(inode, Files.getAttribute(after.path(), "unix:ino"), "they may read in no other");
        SharedMemoryDirectory.removeLeft(dir.resolve("a"));
        assertEquals(List.of(), folders());
    }
}
