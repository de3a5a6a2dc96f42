package dev.stardust.hypervisor.machine;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.kvm.Cpuid;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmMsrEntry;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmMsrs;
import dev.stardust.hypervisor.kvm.KvmSystem;
import dev.stardust.hypervisor.kvm.KvmVcpu;
import dev.stardust.hypervisor.kvm.KvmVm;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("kvm")
class TscRestoreTest {
    private static final int TSC = 0x10;
    private static final long HOUR_MS = 3_600_000;

    @Test
    void savedTscIsRestoredEvenIfItIsCloseToThatOfTheNewVcpu() {
        assumeTrue(errorMs(HOUR_MS) > -HOUR_MS / 2, "not run here: this KVM ignores all writes to the TSC");
        long errorMs = errorMs(900);
        assertTrue(errorMs >= 0 && errorMs < HOUR_MS, "the restored TSC is off by " + errorMs + " ms");
    }

    /** Restores a TSC that is ahead of a new vCPU's, and returns how far the result is ahead of the saved value. */
    private static long errorMs(long aheadMs) {
        try (KvmVm vm = KvmSystem.shared().createVm()) {
            vm.createIrqchip();
            KvmVcpu vcpu = vm.createVcpu(0);
            Cpuid cpuid = CpuTemplate.HOST.applyTo(KvmSystem.shared().supportedCpuid());
            vcpu.setCpuid(cpuid);
            StateWriter out = new StateWriter();
            MachineStates.saveVcpu(vcpu, 0, cpuid, out);
            StateReader in = new StateReader(out.finish());
            long saved = tsc(vcpu.getMsrs()).getLong(0) + aheadMs * vcpu.tscKhz();
            tsc(new UnsafeBuffer(in.section(StateSection.MSRS, 0))).putLong(0, saved);
            MachineStates.restoreVcpu(vcpu, 0, in);
            return (tsc(vcpu.getMsrs()).getLong(0) - saved) / vcpu.tscKhz();
        }
    }

    private static UnsafeBuffer tsc(UnsafeBuffer msrs) {
        int entry = KvmMsrs.ENTRIES;
        while (msrs.getInt(entry) != TSC) {
            entry += KvmMsrEntry.SIZE;
        }
        return new UnsafeBuffer(msrs, entry + KvmMsrEntry.DATA, Long.BYTES);
    }
}
