package dev.stardust.vm.worker.client;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.vm.worker.mirror.CopyPaths;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PlaceholdersTest {
    @TempDir
    Path data;

    private Placeholders placeholders;
    private List<Path> all;
    private Path vm;

    @BeforeEach
    void createVm() throws IOException {
        placeholders = new Placeholders(data);
        all = placeholders.create("w-1", 1);
        vm = Files.createDirectories(data.resolve("vms/a"));
        Files.writeString(vm.resolve("disk-0.delta"), "written");
        Files.createSymbolicLink(vm.resolve("disk-0.extents"), Path.of("../../missing"));
    }

    private boolean isPlaceholder(Path directory) throws IOException {
        String inode = Files.getAttribute(directory, "unix:ino").toString();
        return all.stream().anyMatch(placeholder -> placeholder.endsWith(inode));
    }

    private void assertVmIsWhole() throws IOException {
        assertEquals(
                Set.of("disk-0.delta", "disk-0.extents"), Set.of(vm.toFile().list()));
        assertEquals("written", Files.readString(vm.resolve("disk-0.delta")));
        assertEquals(Path.of("../../missing"), Files.readSymbolicLink(vm.resolve("disk-0.extents")));
    }

    @Test
    void aVmGetsNoFileThatTheWorkerLeftInAPlaceholder() throws IOException {
        for (Path placeholder : all) {
            Files.writeString(placeholder.resolve("disk-0.delta"), "planted");
            Files.writeString(placeholder.resolve("kernel"), "planted");
        }
        placeholders.grant("w-1", vm);
        assertTrue(isPlaceholder(vm));
        assertVmIsWhole();
    }

    @Test
    void aRestartedNodeEndsTheAccessBeforeAnotherWorkerGetsTheVm() throws IOException {
        placeholders.grant("w-1", vm);
        Placeholders restarted = new Placeholders(data);
        restarted.keepOnly(Set.of("w-1"));
        restarted.clear("w-1");
        restarted.create("w-2", 1);
        restarted.grant("w-2", vm);
        assertFalse(isPlaceholder(vm));
        List<Path> left = all.stream().filter(Files::exists).toList();
        assertEquals(all.size() - 1, left.size(), "a dedicated worker may have access to the used one");
        for (Path placeholder : left) {
            assertTrue(isPlaceholder(placeholder));
            assertEquals(List.of(), DirectorySwap.names(placeholder));
        }
        assertVmIsWhole();
    }

    @Test
    void aVmKeepsItsFilesWhenItsWorkerDies() throws IOException {
        placeholders.grant("w-1", vm);
        placeholders.keepOnly(Set.of());
        placeholders.revoke(vm, "w-1");
        assertEquals(List.of(), DirectorySwap.names(data.resolve("placeholders")));
        assertVmIsWhole();
    }

    @Test
    void aSpareGetsNoVolumeThatACommandHasLocked() throws IOException {
        CopyPaths volume = CopyPaths.in(Files.createDirectories(data.resolve("volumes/db")));
        Files.writeString(volume.delta(), "rows");
        Map<String, Boolean> volumes = Map.of(volume.directory().toString(), true);
        Object placeholder = Files.getAttribute(
                placeholders.createForSpare("spare").writable().get(0), "unix:ino");

        try (NativeFile command = NativeFile.openRead(volume.delta())) {
            assertTrue(command.tryLockShared());
            assertThrows(IOException.class, () -> placeholders.grantToSpare("spare", "a", volumes));
            assertNotEquals(placeholder, Files.getAttribute(volume.directory(), "unix:ino"));

            // The node keeps the standby copy of a migrating VM's volume open.
            Files.createFile(volume.incoming());
            placeholders.grantToSpare("spare", "a", volumes);
        }
        assertEquals(placeholder, Files.getAttribute(volume.directory(), "unix:ino"));
        assertEquals("rows", Files.readString(volume.delta()));
        assertVmIsWhole();
    }

    @Test
    void reportsThatNoPlaceholderIsLeft() throws IOException {
        for (int i = 0; i < all.size(); i++) {
            placeholders.grant("w-1", data.resolve("vms/other-" + i));
        }
        assertThrows(Placeholders.Exhausted.class, () -> placeholders.grant("w-1", vm));
        assertVmIsWhole();
    }

    @Test
    void concurrentRevocationsLoseNoFile() throws IOException {
        for (int round = 0; round < 20; round++) {
            placeholders.grant("w-1", vm);
            IntStream.range(0, 4)
                    .parallel()
                    .forEach(thread -> assertDoesNotThrow(() -> placeholders.revoke(vm, "w-1")));
            assertFalse(isPlaceholder(vm));
            assertVmIsWhole();
        }
    }

    @Test
    void aSwapKeepsTheChangesThatWereMadeMeanwhile() throws IOException {
        Files.writeString(vm.resolve("replaced"), "old");
        Files.writeString(vm.resolve("deleted"), "old");
        DirectorySwap.swap(all.get(0), vm, () -> {
            Files.writeString(vm.resolve("created"), "new");
            Files.move(
                    Files.writeString(vm.resolve("tmp"), "new"),
                    vm.resolve("replaced"),
                    StandardCopyOption.ATOMIC_MOVE);
            Files.delete(vm.resolve("deleted"));
        });
        for (String name : List.of("created", "replaced")) {
            assertEquals("new", Files.readString(vm.resolve(name)));
            Files.delete(vm.resolve(name));
        }
        assertVmIsWhole();
        assertEquals(List.of(), DirectorySwap.names(all.get(0)));
    }
}
