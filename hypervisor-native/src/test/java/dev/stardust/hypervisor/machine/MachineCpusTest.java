package dev.stardust.hypervisor.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.kvm.CpuFeatureSet;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.kvm.Cpuid;
import dev.stardust.hypervisor.kvm.KvmSystem;
import dev.stardust.hypervisor.kvm.KvmVm;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("kvm")
class MachineCpusTest {
    private static final MachineLayout ONE_VCPU = new MachineLayout(1, List.of(0), 0, List.of(0), Map.of());

    private final KvmSystem kvm = KvmSystem.shared();

    /** Returns the state of a new vCPU on a host with these leaves, after it has loaded {@code saved} if there is one. */
    private StateReader stateOn(Cpuid host, CpuFeatureSet features, StateReader saved) {
        try (KvmVm vm = kvm.createVm()) {
            vm.createIrqchip();
            MachineCpus cpus = new MachineCpus(vm, ONE_VCPU, CpuTemplate.HOST, features, host);
            if (saved != null) {
                cpus.restoreCpuids(saved);
            }
            StateWriter out = new StateWriter();
            cpus.save(out);
            return new StateReader(out.finish());
        }
    }

    @Test
    void onlyAGuestWithTheCommonFeaturesResumesOnAnOlderHost() {
        CpuFeatureSet all = kvm.offeredFeatures();
        Map<String, Long> words = new HashMap<>(all.words());
        words.put("1.0.ECX", words.get("1.0.ECX") & ~(1L << 13));
        CpuFeatureSet common = new CpuFeatureSet(all.hypervisor(), all.vendor(), all.addressBits(), words);
        Cpuid newer = kvm.supportedCpuid();
        Cpuid older = newer.limitedTo(common);

        StateReader moved = stateOn(older, common, stateOn(newer, common, null));
        assertEquals(
                "cx16", all.missingOn(MachineStates.cpuid(moved, 0).features()).summary());

        StateReader unlimited = stateOn(newer, all, null);
        MachineException refusal = assertThrows(MachineException.class, () -> stateOn(older, all, unlimited));
        assertTrue(
                MachineException.isIncompatibleCpu(refusal)
                        && refusal.getMessage().contains("(cx16)"),
                refusal::toString);
    }
}
