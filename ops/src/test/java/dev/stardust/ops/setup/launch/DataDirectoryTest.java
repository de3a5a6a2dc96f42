package dev.stardust.ops.setup.launch;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.cluster.protocol.ClusterException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DataDirectoryTest {
    private static final int NOBODY = 65_534;

    @TempDir
    Path directory;

    private Path existing(int mode) throws IOException {
        return Files.setAttribute(Files.createDirectory(directory.resolve("data")), "unix:mode", mode);
    }

    private static String mode(Path path) throws IOException {
        return Integer.toOctalString((Integer) Files.getAttribute(path, "unix:mode") & 07777);
    }

    @Test
    void aNewDirectoryIsPrivateButItsParentsFollowTheUmask() throws IOException {
        Path data = DataDirectory.create(directory.resolve("share/stardust"));
        assertEquals("700", mode(data));
        assertEquals(mode(Files.createDirectory(directory.resolve("usual"))), mode(data.getParent()));
    }

    @Test
    void anExistingDirectoryIsClosedAlsoThroughALink() throws IOException {
        Path data = existing(0775);
        Path link = Files.createSymbolicLink(directory.resolve("link"), data);
        assertTrue(DataDirectory.isExposed(link));
        DataDirectory.restrict(DataDirectory.create(link));
        assertEquals("700", mode(data));
        assertFalse(DataDirectory.isExposed(link));
    }

    @Test
    void aDirectoryThatAllUsersShareIsRefusedAndKeepsItsMode() throws IOException {
        Path shared = existing(01777);
        String why = assertThrows(ClusterException.class, () -> DataDirectory.restrict(shared))
                .getMessage();
        assertTrue(why.contains("subdirectory"), why);
        assertEquals("1777", mode(shared));
    }

    @Test
    void workersOfRootStillPassADirectoryOfAnotherOwner() throws IOException {
        assumeTrue(ProcessUser.isRoot(), "not run here: changing the owner needs root");
        Path data = existing(0755);
        Files.setAttribute(data, "unix:uid", NOBODY);
        Files.setAttribute(data, "unix:gid", NOBODY);
        DataDirectory.restrict(data);
        assertEquals("750", mode(data));
        assertEquals(0, Files.getAttribute(data, "unix:gid"));
        assertEquals(NOBODY, Files.getAttribute(data, "unix:uid"));
    }
}
