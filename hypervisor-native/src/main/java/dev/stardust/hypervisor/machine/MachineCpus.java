package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.kvm.Cpuid;
import dev.stardust.hypervisor.kvm.KvmException;
import dev.stardust.hypervisor.kvm.KvmIoctl;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmLapicState;
import dev.stardust.hypervisor.kvm.KvmVcpu;
import dev.stardust.hypervisor.kvm.KvmVm;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import org.agrona.concurrent.UnsafeBuffer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates, saves and restores a machine's KVM vCPUs. vCPU 0 boots the guest, and the others wait until the guest starts
 * them.
 */
final class MachineCpus {
    private static final Logger LOG = LoggerFactory.getLogger(MachineCpus.class);

    // Local vector table of the local APIC, Intel SDM volume 3, 11.5.1.
    private static final int LVT_LINT0 = 0x350;
    private static final int LVT_LINT1 = 0x360;
    private static final int DELIVER_EXTINT = 0x700;
    private static final int DELIVER_NMI = 0x400;

    private final Cpuid host;
    private final List<KvmVcpu> vcpus = new ArrayList<>();
    private final List<Cpuid> cpuids = new ArrayList<>();

    /** Creates the vCPUs. They are closed with the VM. */
    MachineCpus(KvmVm vm, int count, CpuTemplate template, Cpuid host) {
        this.host = host;
        Cpuid offered = template.applyTo(host);
        for (int id = 0; id < count; id++) {
            KvmVcpu vcpu = vm.createVcpu(id);
            Cpuid own = offered.forVcpu(id, count);
            vcpu.setCpuid(own);
            vcpus.add(vcpu);
            cpuids.add(own);
        }
    }

    List<KvmVcpu> all() {
        return vcpus;
    }

    /** Returns the TSC frequency in kHz, or 0 if the host's TSC is unstable. */
    int tscKhz() {
        try {
            return first().tscKhz();
        } catch (KvmException e) {
            return 0;
        }
    }

    KvmVcpu first() {
        return vcpus.get(0);
    }

    /** Initializes the vCPUs as firmware would. The local APICs get legacy interrupts on LINT0 and NMIs on LINT1. */
    void initAsFirmware() {
        UnsafeBuffer state = new UnsafeBuffer(ByteBuffer.allocateDirect(KvmLapicState.SIZE));
        for (KvmVcpu vcpu : vcpus) {
            vcpu.get(KvmIoctl.KVM_GET_LAPIC, state);
            state.putInt(KvmLapicState.REGS + LVT_LINT0, DELIVER_EXTINT, ByteOrder.LITTLE_ENDIAN);
            state.putInt(KvmLapicState.REGS + LVT_LINT1, DELIVER_NMI, ByteOrder.LITTLE_ENDIAN);
            vcpu.set(KvmIoctl.KVM_SET_LAPIC, state);
            vcpu.setFirmwareMsrs();
        }
    }

    /** Notifies the guest that it was paused. Call this before resuming a paused or restored machine. */
    void notifyPaused() {
        vcpus.forEach(KvmVcpu::tellPaused);
    }

    void save(StateWriter out) {
        for (int id = 0; id < vcpus.size(); id++) {
            MachineStates.saveVcpu(vcpus.get(id), id, cpuids.get(id), out);
        }
    }

    /**
     * Restores the CPUID leaves of the saved vCPUs. Call this before {@link #restore}.
     *
     * @throws MachineException if this host's CPU lacks one of their features
     */
    void restoreCpuids(StateReader in) {
        for (int id = 0; id < vcpus.size(); id++) {
            Cpuid saved = MachineStates.cpuid(in, id, host);
            vcpus.get(id).setCpuid(saved);
            cpuids.set(id, saved);
        }
    }

    void restore(StateReader in) {
        int khz = MachineStates.tscKhz(in);
        if (!vcpus.stream().allMatch(vcpu -> vcpu.keepTscKhz(khz))) {
            LOG.warn(
                    "this host cannot run the guest's time stamp counter (TSC) at its saved frequency of {}"
                            + " kHz. The guest's clock stays correct only if it uses kvm-clock",
                    khz);
        }
        for (int id = 0; id < vcpus.size(); id++) {
            MachineStates.restoreVcpu(vcpus.get(id), id, in);
        }
    }
}
