package dev.stardust.vm.host.service;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.worker.client.SpareKind;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class SpareDemandTest {
    private ClusterState state = ClusterState.EMPTY;

    @Test
    void wantsSparesOnlyForVmsWithDedicatedWorkersAndTheMostCommonKindFirst() {
        add("shared", 1, List.of());
        assertEquals(List.of(), kinds());

        List<VolumeMount> volumes = List.of(new VolumeMount("rows", "/data", false, 64));
        add("a", 2, volumes);
        add("b", 3, volumes);
        add("c", 3, volumes);
        assertEquals(List.of(kind(3, false), kind(2, false)), kinds());
    }

    @Test
    void wantsOneSharedWorkerForTheLinuxVmsOfOtherHosts() {
        add("test-guest", 1, List.of());
        addLinux("here", 2, "self");
        assertEquals(List.of(), sharedKinds());

        addLinux("a", 3, "other");
        addLinux("b", 3, "other");
        assertEquals(List.of(kind(3, false)), sharedKinds());
    }

    private List<SpareKind> sharedKinds() {
        return SpareDemand.sharedKinds(state, "self", (vm, fenced) -> Optional.of(kind(vm.memoryMib(), fenced)));
    }

    private void addLinux(String name, int memoryMib, String host) {
        add(name, memoryMib, List.of());
        ResolvedSpec spec = state.vms().get(name).spec().toBuilder()
                .linux(new ImageLinux(null, null, null, "/dev/vda", "ext4", "/sbin/init", "ro"))
                .build();
        state = state.with(List.of(
                Kind.VMS.put(name, VmEntry.builder().spec(spec).build()),
                Kind.PLACEMENTS.put(name, new Placement(host, 1))));
    }

    /** The memory size stands for the properties that decide a VM's kind. */
    private List<SpareKind> kinds() {
        return SpareDemand.kinds(state, (vm, fenced) -> Optional.of(kind(vm.memoryMib(), fenced)));
    }

    private static SpareKind kind(int port, boolean fenced) {
        return new SpareKind(Accelerator.TCG, true, Set.of(port), fenced);
    }

    private void add(String name, int memoryMib, List<VolumeMount> volumes) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name(name)
                .memoryMib(memoryMib)
                .cpus(Cpus.ONE)
                .boot(new Boot(null, null, "", BootSpec.Protocol.AUTO, null))
                .extras(MachineOptions.NONE.withVolumes(volumes))
                .build();
        state = state.with(
                List.of(Kind.VMS.put(name, VmEntry.builder().spec(spec).build())));
    }
}
