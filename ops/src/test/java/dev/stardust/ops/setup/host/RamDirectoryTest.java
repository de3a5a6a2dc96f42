package dev.stardust.ops.setup.host;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RamDirectoryTest {
    @TempDir
    Path memory;

    @TempDir
    Path disk;

    private Path create(String name) throws IOException {
        Path data = disk.resolve(name);
        if (Files.notExists(data)) {
            Files.createDirectory(data);
        }
        new RamDirectory(data).create(memory);
        return DataLayout.ram(data).toRealPath();
    }

    @Test
    void anotherPathToTheDataDirectoryKeepsTheContent() throws IOException {
        Path ram = create("data");
        Files.createSymbolicLink(disk.resolve("alias"), disk.resolve("data"));
        assertEquals(ram, create("alias"));
    }

    @Test
    void copyOfTheDataDirectoryGetsItsOwn() throws IOException {
        Path ram = create("data");
        Files.createSymbolicLink(DataLayout.ram(Files.createDirectory(disk.resolve("copy"))), ram);
        assertNotEquals(ram, create("copy"));
        assertTrue(Files.exists(ram));
    }

    @Test
    void orphansAreRemovedUnlessTheyBelongToAnotherMountNamespace() throws IOException {
        Path orphan = create("deleted");
        Path foreign = create("container");
        Files.writeString(foreign.resolve("mount-namespace"), "mnt:[1]");
        Files.delete(DataLayout.ram(disk.resolve("deleted")));
        Files.delete(DataLayout.ram(disk.resolve("container")));
        create("data");
        assertFalse(Files.exists(orphan));
        assertTrue(Files.exists(foreign));
    }
}
