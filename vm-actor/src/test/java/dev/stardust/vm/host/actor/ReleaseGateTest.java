package dev.stardust.vm.host.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ReleaseGateTest {
    private final Map<String, HostedVm> vms = new HashMap<>();

    private final List<HostActor.Command> postponed = new ArrayList<>();
    private long nowNs;
    private final ReleaseGate gate = new ReleaseGate(vms, postponed::add, () -> nowNs);

    private static ResolvedSpec spec(String name, String id) {
        return ResolvedSpec.builder()
                .name(name)
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .hypervisor(Hypervisor.AUTO)
                .build()
                .withVolumes(List.of(new VolumeMount("data", "/data", false, 16)))
                .withId(id);
    }

    private void enter(VmState state) {
        VmRecord record = VmRecord.of("v", spec("v", "1"), 1, state, "");
        vms.put("v", new HostedVm(null, VmView.of(record), record, false));
    }

    @Test
    void requestsForAVolumeWaitUntilItsVmHasStopped() {
        List<HostActor.Command> requests = List.of(
                new HostActor.StartVm("other", spec("other", "2"), 1, null),
                new VolumeRequest(VolumeRequest.Verb.KEEP, "data", 16, null, null));
        enter(VmState.RUNNING);
        assertFalse(requests.stream().anyMatch(gate::intercepts));
        enter(VmState.STOPPING);
        assertTrue(requests.stream().allMatch(gate::intercepts));
        assertEquals(requests, postponed);
        assertFalse(gate.intercepts(new HostActor.LifecycleRequest("v", HostActor.Verb.STOP, null)));
        assertFalse(gate.intercepts(new HostActor.LifecycleRequest("v", HostActor.Verb.REMOVE, null)));
        enter(VmState.STOPPED);
        assertFalse(requests.stream().anyMatch(gate::intercepts));
    }

    @Test
    void aNameAndAVolumeAreFreeOnceTheRemovedVmIsDeleted() {
        List<HostActor.Command> requests =
                List.of(new HostActor.StartVm("v", spec("v", "2"), 1, null), new HostActor.DeleteVolume("data", null));
        enter(VmState.STARTING);
        assertTrue(requests.stream().allMatch(gate::intercepts));
        assertFalse(gate.intercepts(new HostActor.StartVm("v", spec("v", "1"), 1, null)), "a repeated start");
        enter(VmState.GONE);
        assertTrue(requests.stream().allMatch(gate::intercepts));
        vms.clear();
        assertFalse(requests.stream().anyMatch(gate::intercepts));
    }

    @Test
    void aRequestProceedsAfterTheLimit() {
        HostActor.Command request = new HostActor.DeleteVolume("data", null);
        enter(VmState.STARTING);
        assertTrue(gate.intercepts(request));
        nowNs += ReleaseGate.LIMIT.toNanos();
        assertFalse(gate.intercepts(request));
    }
}
