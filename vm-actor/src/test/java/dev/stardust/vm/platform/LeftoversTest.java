package dev.stardust.vm.platform;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LeftoversTest {
    @TempDir
    Path data;

    private static void fail(Path path) throws IOException {
        throw new IOException(path + ": Operation not permitted");
    }

    @Test
    void directoryThatCannotBeDeletedFreesItsNameAndIsDeletedLater() throws IOException {
        Path vm = Files.createDirectories(data.resolve("vms/web"));
        Files.writeString(vm.resolve("disk-0.delta"), "old");
        Leftovers leftovers = new Leftovers(data);

        leftovers.delete(vm, LeftoversTest::fail);
        assertFalse(Files.exists(vm));
        assertEquals("old", Files.readString(leftovers.list().get(0).resolve("disk-0.delta")));

        leftovers.retry();
        assertEquals(List.of(), leftovers.list());
    }

    @Test
    void directoryThatCannotBeMovedIsListedAndNotDeletedThroughItsLink() throws IOException {
        // No directory can be moved into itself.
        Path stuck = Files.createDirectory(data.resolve("stuck"));
        Path reused = Files.writeString(stuck.resolve("file"), "in use again");
        Leftovers leftovers = new Leftovers(stuck);

        leftovers.delete(stuck, LeftoversTest::fail);
        assertEquals(List.of(stuck), leftovers.list());

        leftovers.retry();
        assertEquals(List.of(), leftovers.list());
        assertTrue(Files.exists(reused));
    }
}
