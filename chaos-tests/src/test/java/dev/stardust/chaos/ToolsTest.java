package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ToolsTest {
    private static final int USAGE = 2;

    @Test
    void missingSubcommandIsAUsageError() {
        assertEquals(USAGE, Tools.run());
        assertEquals(USAGE, Tools.run("bench"));
        assertEquals(USAGE, Tools.run("soak"));
    }

    @Test
    void anUnknownNameIsAUsageError() {
        assertEquals(USAGE, Tools.run("bench", "nothing"));
    }

    @Test
    void impossibleOptionsAreUsageErrors() {
        assertEquals(USAGE, Tools.run("bench", "migrate", "--peers", "vmware"));
        assertEquals(USAGE, Tools.run("bench", "migrate", "--rounds", "0"));
        assertEquals(USAGE, Tools.run("bench", "exits", "--runs", "0"));
        assertEquals(USAGE, Tools.run("bench", "vmm", "--rounds", "0"));
        assertEquals(USAGE, Tools.run("bench", "vmm", "--vms", "0"));
        assertEquals(USAGE, Tools.run("bench", "vmm", "--parts", "start,nothing"));
        assertEquals(USAGE, Tools.run("soak", "leases", "--minutes", "0"));
        assertEquals(USAGE, Tools.run("soak", "leases", "--lease", "6"));
        assertEquals(USAGE, Tools.run("bench", "cluster", "--vms", "0"));
        assertEquals(USAGE, Tools.run("bench", "cluster", "--part", "failover", "--rounds", "0"));
        assertEquals(USAGE, Tools.run("soak", "hostile", "--steps", "0"));
        assertEquals(USAGE, Tools.run("chaos", "--rounds", "0"));
        assertEquals(USAGE, Tools.run("chaos", "--faults", "cut-off,nothing"));
        assertEquals(USAGE, Tools.run("chaos", "--faults", ","));
    }

    @Test
    void theClusterBenchmarkRefusesOptionsThatItWouldIgnore(@TempDir Path directory) throws IOException {
        String trace =
                Files.writeString(directory.resolve("trace.csv"), "10,20\n").toString();
        assertEquals(USAGE, Tools.run("bench", "cluster", "--trace", trace, "--vms", "5"));
        assertEquals(USAGE, Tools.run("bench", "cluster", "--trace", trace, "--part", "placement"));
        assertEquals(USAGE, Tools.run("bench", "cluster", "--hosts", "5"));
        assertEquals(USAGE, Tools.run("bench", "cluster", "--part", "placement", "--seconds", "5"));
        assertEquals(USAGE, Tools.run("bench", "cluster", "--part", "peers", "--rounds", "5"));
    }

    @Test
    void onlyTheSelectedPartsDeclareNeeds() {
        assertEquals("", Tools.needs("bench", "cluster", "--trace", "file"));
        assertEquals("linux", Tools.needs("bench", "cluster", "--part", "pgbench"));
        assertEquals("", Tools.needs("bench", "store", "--only", "index"));
        assertEquals("borg images", Tools.needs("bench", "store", "--only=tools", "--tools", "borg"));
        assertEquals(
                "borg casync images linux mksquashfs qemu_img registry restic zstd", Tools.needs("bench", "store"));
        assertEquals("", Tools.needs("bench", "vmm", "--parts", "queues"));
        assertEquals("lab", Tools.needs("bench", "vmm", "--parts", "boot"));
        assertEquals("", Tools.needs("soak", "hostile"));
    }

    @Test
    void helpAndUnknownOptionsNeedNothing() {
        assertEquals("", Tools.needs("bench", "store", "--help"));
        assertEquals("", Tools.needs("bench", "store", "--unknown"));
        assertEquals("", Tools.needs("bench"));
    }
}
