package dev.stardust.ops.cli.run;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.network.NetworkOption;
import dev.stardust.ops.cli.root.CliRun;
import dev.stardust.ops.cli.vm.DiskOption;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RunOptionsTest {
    @ParameterizedTest
    @ValueSource(strings = {"--secure-boot", "--persistent-memory=1g"})
    void memoryOptionsAfterTheImageBelongToTheGuest(String option) {
        String[] args = {"run", "--persistent-memory", "64MiB", "app", option};
        assertEquals(
                List.of("run", "--persistent-memory", "64MiB", "app", "--", option), List.of(CliRun.separated(args)));
    }

    @Test
    void aBundleDefinesItsOwnPersistentMemory() {
        CliRun run = CliRun.of("run", "--persistent-memory", "64MiB", "web.smolmachine");
        assertEquals(CliException.USAGE, run.code());
        assertTrue(run.err().contains("omit --persistent-memory"), run.err());
    }

    @Test
    void aNetworkIsWrittenAsInADeploymentFile() {
        assertEquals(Map.of("type", "nat"), NetworkOption.parse("nat"));
        assertEquals(Map.of("type", "nat", "ports", List.of("8080:80")), NetworkOption.parse("nat:8080:80"));
        assertEquals(
                Map.of("type", "nat", "ports", List.of("0.0.0.0:53:53/udp"), "limit", "1Mbit"),
                NetworkOption.parse("nat:0.0.0.0:53:53/udp,limit=1Mbit"));
        assertEquals(Map.of("type", "bridged", "bridge", "br0"), NetworkOption.parse("bridge:br0"));
        assertEquals(
                Map.of("type", "nat", "ports", List.of("8080:80"), "limit", "100Mbit"),
                NetworkOption.parse("nat:8080:80,limit=100Mbit"));
        assertEquals(
                Map.of("type", "bridged", "bridge", "br0", "limit", "1Mbit"),
                NetworkOption.parse("bridge:br0,limit=1Mbit"));
    }

    @Test
    void aDiskIsWrittenAsInADeploymentFile() {
        assertEquals(Map.of("image", "debian"), DiskOption.parse("debian"));
        assertEquals(
                Map.of("image", "debian", "readonly", true, "limit", "100MiB/s", "iops", 1000),
                DiskOption.parse("debian,readonly,limit=100MiB/s,iops=1000"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"debian,", "debian,ro", "debian,iops=many", "debian,iops="})
    void rejectsUnknownDiskOptions(String text) {
        CliException refused = assertThrows(CliException.class, () -> DiskOption.parse(text));
        assertTrue(refused.getMessage().contains("iops=1000"), refused.getMessage());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "NAT",
                "nat:",
                "nat:80:",
                "nat:a:b",
                "bridge:",
                "bridge",
                "cluster",
                "cluster:",
                "cluster:a,b",
                "tap:x",
                "nat:1:2:3",
                "nat,",
                "nat,limit=",
                "bridge:,limit=1Mbit"
            })
    void anInvalidNetworkListsTheValidForms(String text) {
        CliException refused = assertThrows(CliException.class, () -> NetworkOption.parse(text));
        assertTrue(refused.getMessage().contains("nat, nat:8080:80, cluster:NAME or bridge:NAME"));
    }

    @Test
    void anIsoStartsFastUnlessABiosIsAskedFor() {
        assertNull(IsoBoot.field(null, null));
        assertEquals("pvh", IsoBoot.field(null, "pvh"));
        assertEquals("pvh", IsoBoot.field("fast", "pvh"));
        assertEquals("bios", IsoBoot.field("bios", null));
    }

    @Test
    void rejectsUnknownAndConflictingBootOptions() {
        CliException unknown = assertThrows(CliException.class, () -> IsoBoot.field("BIOS", null));
        assertEquals("--iso-boot must be fast or bios, not 'BIOS'", unknown.getMessage());
        CliException both = assertThrows(CliException.class, () -> IsoBoot.field("bios", "linux"));
        assertTrue(both.getMessage().contains("cannot be combined"), both.getMessage());
    }
}
