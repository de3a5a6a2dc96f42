package dev.stardust.vm.memory.persistent;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

class SaveDirectoriesTest {
    @TempDir
    Path root;

    private Path data;
    private Path entry;
    private Path fast;
    private Path other;

    @BeforeEach
    void create() throws IOException {
        data = root.resolve("data");
        entry = Files.createDirectories(data.resolve("memories/db"));
        Files.writeString(entry.resolve("save"), "regions");
        fast = Files.createTempDirectory(Path.of("/dev/shm"), "stardust-test-");
        other = Files.createDirectory(root.resolve("other"));
    }

    @AfterEach
    void delete() throws IOException {
        FileTree.delete(fast);
    }

    private static Path on(Path device) {
        return device.resolve("stardust-saves/db");
    }

    /** Starts a node and then the VM. */
    private void startWith(Path device) throws IOException {
        try (SaveDirectories saves = SaveDirectories.open(data, device)) {
            saves.start(vm -> false);
            saves.prepare("db");
        }
    }

    private void assertSavedIn(Path directory) throws IOException {
        assertEquals(directory.toRealPath(), entry.toRealPath());
        assertEquals("regions", Files.readString(SaveDirectories.file(data, "db")));
        assertFalse(SaveDevice.entries(entry.getParent()).toString().contains(".moving-"));
    }

    private static void assertRefused(String part, Executable action) {
        String message = assertThrows(IOException.class, action).getMessage();
        assertTrue(message.contains(part), message);
    }

    @Test
    void savesFollowTheOptionAndLeaveNothingBehind() throws IOException {
        startWith(fast);
        assertSavedIn(on(fast));
        assertEquals("rwx------", PosixFilePermissions.toString(Files.getPosixFilePermissions(on(fast).getParent())));
        startWith(other);
        assertSavedIn(on(other));
        startWith(null);
        assertSavedIn(entry);
        assertFalse(Files.isSymbolicLink(entry) || Files.exists(on(fast)) || Files.exists(on(other)));
        FileTree.delete(fast);
        startWith(null);
    }

    @Test
    void theSavesOfARunningVmStayAndAreReported() throws IOException {
        try (SaveDirectories saves = SaveDirectories.open(data, fast)) {
            saves.start(vm -> true);
            saves.prepare("db");
            assertFalse(Files.isSymbolicLink(entry));
            assertTrue(saves.status().orElseThrow().problem().contains("db have not moved"));
        }
    }

    @Test
    void aMoveThatWasKilledBeforeItsExchangeStartsAgain() throws IOException {
        SaveDirectories.open(data, fast).close();
        Files.createSymbolicLink(entry.resolveSibling(".moving-db"), Files.createDirectory(on(fast)));
        Files.writeString(on(fast).resolve("save"), "reg");
        startWith(fast);
        assertSavedIn(on(fast));
    }

    @Test
    void aMoveThatWasKilledAfterItsExchangeLeavesNoOldCopy() throws IOException {
        startWith(fast);
        startWith(other);
        Files.createSymbolicLink(entry.resolveSibling(".moving-db"), Files.createDirectory(on(fast)));
        Files.writeString(on(fast).resolve("save"), "old");
        startWith(other);
        assertSavedIn(on(other));
        assertFalse(Files.exists(on(fast)));
    }

    @Test
    void aCancelledMoveKeepsTheSaves() throws IOException {
        SaveDirectories.open(data, fast).close();
        assertRefused("stopping", () -> new SaveMove(entry).to(on(fast), () -> true));
        assertSavedIn(entry);
        assertFalse(Files.exists(on(fast)));
    }

    @Test
    void aMoveOverwritesNoOtherSaves() throws IOException {
        SaveDirectories.open(data, fast).close();
        Files.writeString(Files.createDirectory(on(fast)).resolve("save"), "unknown");
        startWith(fast);
        assertSavedIn(entry);
        assertEquals("unknown", Files.readString(on(fast).resolve("save")));
    }

    @Test
    void aMissingDeviceIsRefusedUntilItIsFoundAtAnyPath() throws IOException {
        startWith(other);
        Path remounted = Files.move(other, root.resolve("remounted"));
        Files.createDirectory(other);
        assertRefused("mount its device", () -> startWith(other));
        assertRefused("mount its device", () -> startWith(fast));
        assertRefused("mount its device", () -> startWith(null));
        assertRefused("mount its device", () -> SaveDirectories.file(data, "db"));
        assertEquals(List.of(on(other).getParent()), SaveDevice.missingDevices(data));
        startWith(remounted);
        assertSavedIn(on(remounted));
    }

    @Test
    void aStaleCopyDoesNotReplaceSavesOnAMissingDevice() throws IOException {
        startWith(other);
        Files.writeString(Files.createDirectories(on(fast)).resolve("save"), "stale");
        startWith(fast);

        Path unmounted = Files.move(other, root.resolve("unmounted"));
        assertRefused("mount its device", () -> startWith(fast));

        Files.move(unmounted, other);
        assertSavedIn(on(other));
    }

    @Test
    void anotherPathToTheSameDirectoryDeletesNothing() throws IOException {
        startWith(fast);
        startWith(Files.createSymbolicLink(root.resolve("alias"), fast));
        assertSavedIn(on(fast));
    }

    @Test
    void unusableDirectoriesAreRefused() throws IOException {
        startWith(fast);
        assertRefused("another node", () -> SaveDirectories.open(root.resolve("second"), fast));
        assertRefused("Create it", () -> startWith(root.resolve("typo")));
        assertRefused("is inside", () -> startWith(entry.getParent()));
        Files.createSymbolicLink(on(other).getParent(), root);
        assertRefused("is not a directory of the user", () -> startWith(other));
        assertSavedIn(on(fast));
    }

    @Test
    void linksThatAWorkerHasPlantedAreNotFollowed() throws IOException {
        Path secret = Files.writeString(root.resolve("secret"), "key");
        Files.createSymbolicLink(entry.resolve("save.new"), secret);
        startWith(fast);
        assertEquals(List.of(on(fast).resolve("save")), SaveDevice.entries(on(fast)));
        assertEquals("key", Files.readString(secret));
    }
}
