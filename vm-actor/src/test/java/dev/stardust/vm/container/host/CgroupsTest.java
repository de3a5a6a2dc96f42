package dev.stardust.vm.container.host;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CgroupsTest {
    @TempDir
    Path mount;

    @Test
    void versionTwoReportsTheControllersThatTheRootWithholds() throws IOException {
        Files.writeString(mount.resolve("cgroup.controllers"), "cpu memory pids\n");
        Files.writeString(mount.resolve("cgroup.subtree_control"), "memory pids\n");
        Cgroups cgroups = new Cgroups(mount, List.of("0::/system.slice/stardust.service"));
        List<Path> groups = cgroups.create("web");
        assertEquals(List.of(mount), groups.stream().map(Path::getParent).toList());
        Path memory = Files.createFile(groups.get(0).resolve("memory.max"));
        Files.createFile(groups.get(0).resolve("pids.max"));

        String warning = Cgroups.limit(groups, 64, 2);
        assertTrue(warning.contains("limits on cpu."), warning);
        assertEquals(warning, cgroups.expectedWarning());
        assertEquals("67108864", Files.readString(memory));

        Path cpu = Files.createFile(groups.get(0).resolve("cpu.max"));
        assertEquals("", Cgroups.limit(groups, 64, 2));
        assertEquals("200000", Files.readString(cpu));
    }

    @Test
    void versionOneStaysBelowTheNodeAndRemovesOnlyItsOwnLeftovers() throws IOException {
        Path own = Files.createDirectories(mount.resolve("memory/node"));
        Cgroups cgroups = new Cgroups(mount, List.of("4:memory:/node", "1:cpu,cpuacct:/", "0::/"));
        Path web = cgroups.create("web").get(0);
        Path other = cgroups.create("web-2").get(0);
        assertEquals(own, web.getParent());
        assertTrue(cgroups.expectedWarning().contains("limits on cpu, pids."));

        Files.createDirectory(web.resolve("payload"));
        cgroups.removeLeftovers("web");
        assertFalse(Files.exists(web));
        assertTrue(Files.exists(other));
    }
}
