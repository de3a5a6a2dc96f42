package dev.stardust.vm.machine.container;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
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
        Cgroups cgroups = new Cgroups(mount, List.of("0::/system.slice/stardust.service"), null);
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
    void withSystemdTheControllersOfTheKernelCountAndAFailedScopeIsReported() throws IOException {
        Files.writeString(mount.resolve("cgroup.controllers"), "cpu memory pids\n");
        Files.writeString(mount.resolve("cgroup.subtree_control"), "memory pids\n");
        DelegatedScope refused = new DelegatedScope(List.of("sh", "-c", "echo Access denied >&2"));
        Cgroups cgroups = new Cgroups(mount, List.of("0::/system.slice/stardust.service"), refused);
        assertEquals("", cgroups.expectedWarning());

        String error =
                assertThrows(IOException.class, () -> cgroups.create("web")).getMessage();
        assertTrue(error.contains("Access denied"), error);
    }

    @Test
    void aScopeIsReusedAndPassesOnTheControllersThatItHas() throws IOException {
        Files.writeString(mount.resolve("cgroup.controllers"), "cpu memory pids\n");
        // Stands in for systemd-run: creates the unit's cgroup, and behaves like the holder.
        String systemdRun =
                """
                for last; do case $last in --unit=*) unit=$0/system.slice/${last#*=};; esac; done
                echo "$@" >"$0/arguments"; mkdir -p "$unit"; echo cpu io pids >"$unit/cgroup.controllers"
                echo 0::/system.slice/${unit##*/}; exec cat""";
        DelegatedScope scope = new DelegatedScope(List.of("sh", "-c", systemdRun, mount.toString()));
        Cgroups cgroups = new Cgroups(mount, List.of("0::/system.slice/stardust.service"), scope);
        Path web = cgroups.create("web").get(0);
        Path unit = web.getParent();
        ProcessHandle holder = ProcessHandle.of(Long.parseLong(Files.readString(unit.resolve("holder/cgroup.procs"))))
                .orElseThrow();
        try {
            assertTrue(Files.readString(mount.resolve("arguments")).contains("--property=Delegate=cpu memory pids"));
            assertEquals(mount.resolve("system.slice"), unit.getParent());
            assertEquals("+cpu +pids", Files.readString(unit.resolve("cgroup.subtree_control")));
            assertEquals(unit, cgroups.create("db").get(0).getParent());
            cgroups.removeLeftovers("web");
            assertFalse(Files.exists(web));
        } finally {
            holder.destroy();
        }
    }

    @Test
    void versionOneStaysBelowTheNodeAndRemovesOnlyItsOwnLeftovers() throws IOException {
        Path own = Files.createDirectories(mount.resolve("memory/node"));
        Cgroups cgroups = new Cgroups(mount, List.of("4:memory:/node", "1:cpu,cpuacct:/", "0::/"), null);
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
