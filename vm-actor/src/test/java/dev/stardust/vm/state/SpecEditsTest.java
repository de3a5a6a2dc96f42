package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.SpecException;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.PortForward;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class SpecEditsTest {
    private static final ResolvedSpec.Disk DISK = new ResolvedSpec.Disk("disk", false, null);

    private static ResolvedSpec vm(String fields) {
        VmSpec said = DeploymentSpec.parse("f.yaml", "{name: d, vms: [{name: web, " + fields + "}]}")
                .vms()
                .get(0);
        return ResolvedSpec.builder()
                .name("web")
                .memoryMib(said.memoryMib())
                .cpus(said.cpus())
                .boot(said.boot())
                .disks(List.of())
                .networks(List.of())
                .extras(said.extras())
                .hypervisor(Hypervisor.AUTO)
                .build()
                .withSystem(List.of(DISK), new ImageLinux(null, null, null, "", "", "", ""), said.workload());
    }

    private static void assertRefused(String reason, Executable edit) {
        String message = assertThrows(ClusterException.class, edit).getMessage();
        assertTrue(message.contains(reason), message);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "cpus: 4, maxCpus: 2|maxCpus",
                "sockets: 2, maxCpus: 3|maxCpus",
                "maxMemory: 128MiB|maxMemory",
                "sockets: 5|sockets",
                "base: b, sockets: 2|sockets",
                "sockets: 3, cpus: 31|cpus"
            })
    void contradictoryLimitsNameTheField(String fields, String field) {
        assertEquals(
                "vms[0]." + field,
                assertThrows(SpecException.class, () -> vm(fields))
                        .errors()
                        .get(0)
                        .path());
    }

    @Test
    void theDifferenceInCpusGoesToTheChosenSocket() {
        ResolvedSpec start = vm("sockets: 2, maxCpus: 6");
        ResolvedSpec skewed = SizeEdits.withCpus(start, 4, 1);
        assertEquals(List.of(1, 3), skewed.extras().shape().socketCpus());
        assertEquals(
                List.of(2, 3),
                SizeEdits.withCpus(skewed, 5, null).extras().shape().socketCpus());
        assertEquals(start, SizeEdits.withCpus(skewed, 1, null));
        assertRefused("socket 0 can release only 0", () -> SizeEdits.withCpus(skewed, 3, 0));
        assertRefused("no socket 2", () -> SizeEdits.withCpus(skewed, 5, 2));
        assertRefused("--max-cpus 8", () -> SizeEdits.withLimits(SizeEdits.withCpus(skewed, 5, 1), 0, 0));
    }

    @Test
    void memoryGrowsOnTheFirstNodeAndShrinksOnTheLast() {
        ResolvedSpec start = vm("sockets: 2, maxMemory: 512MiB");
        ResolvedSpec spread = SizeEdits.withMemory(start, 384, 1);
        assertEquals(
                List.of(384, 128),
                SizeEdits.withMemory(spread, 512, null).extras().shape().nodeMemoryMib());
        assertEquals(start.sized(1, 200), SizeEdits.withMemory(spread, 200, null));
        assertRefused("only 128", () -> SizeEdits.withMemory(spread, 200, 1));
        assertRefused("steps of 2", () -> SizeEdits.withMemory(spread, 385, 1));
        assertRefused("--max-memory 514MiB", () -> SizeEdits.withLimits(start.sized(1, 514), 0, 0));
    }

    @Test
    void aDiskKeepsItsPositionUntilItIsDeleted() {
        ResolvedSpec two = DeviceEdits.addDisk(vm(""), DISK);
        ResolvedSpec detached = DeviceEdits.remove(two, "disk-1", false);
        assertEquals(List.of("disks"), SpecChange.differences(two, detached));
        assertEquals(two, DeviceEdits.attachDisk(detached, "disk-1"));
        assertEquals(vm(""), DeviceEdits.remove(detached, "disk-1", true));
        assertRefused(
                "only the last disk, disk-2",
                () -> DeviceEdits.remove(DeviceEdits.addDisk(detached, DISK), "disk-1", true));
        assertRefused("root disk", () -> DeviceEdits.remove(two, "disk-0", false));
        assertRefused("no device disk-2", () -> DeviceEdits.attachDisk(two, "disk-2"));
    }

    @Test
    void aRemovedInterfaceFreesItsPortsAndItsPosition() {
        VmSpec.Network published = new VmSpec.Network(null, null, 1500, 0, PortForward.parse("8080:80"));
        ResolvedSpec two = DeviceEdits.addNetwork(
                DeviceEdits.addNetwork(vm(""), published), new VmSpec.Network("br0", null, 1500, 0, List.of()));
        ResolvedSpec gap = DeviceEdits.remove(two, "net-0", false);
        assertEquals(List.of(), gap.hostPorts());
        assertEquals(two, DeviceEdits.addNetwork(gap, published));
        assertEquals(vm(""), DeviceEdits.remove(gap, "net-1", false));
        assertRefused("no device net-0", () -> DeviceEdits.remove(gap, "net-0", false));
    }

    @Test
    void aMountIsRemovedByNameOrPathAndHidesNoOther() {
        ResolvedSpec mounted = vm("volumes: [{name: data, path: /srv/data}]");
        assertEquals(vm(""), DeviceEdits.remove(mounted, "data", false));
        assertEquals(vm(""), DeviceEdits.remove(mounted, "/srv/data/", false));
        assertRefused("only to disks", () -> DeviceEdits.remove(mounted, "data", true));
        assertRefused("overlaps", () -> DeviceEdits.addDirectory(mounted, new BindMount("/host", "/srv", false)));
        assertRefused(
                "already mounts", () -> DeviceEdits.addVolume(mounted, new VolumeMount("data", "/other", false, 0)));
    }
}
