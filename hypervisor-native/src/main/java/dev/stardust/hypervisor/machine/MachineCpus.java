package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.CpuFeatureSet;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.kvm.Cpuid;
import dev.stardust.hypervisor.kvm.KvmException;
import dev.stardust.hypervisor.kvm.KvmIoctl;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmLapicState;
import dev.stardust.hypervisor.kvm.KvmVcpu;
import dev.stardust.hypervisor.kvm.KvmVm;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.HashMap;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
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

    private final KvmVm vm;
    private final MachineLayout topology;
    private final Cpuid host;

    /** Null if none were assigned to the guest, as in earlier versions. */
    private final CpuFeatureSet features;

    /** The present vCPUs by index. */
    private final SortedMap<Integer, KvmVcpu> vcpus = new TreeMap<>();

    /** KVM cannot destroy a vCPU, so a removed one is kept until it is added again. */
    private final Map<Integer, KvmVcpu> removed = new HashMap<>();

    private final Map<Integer, Cpuid> cpuids = new HashMap<>();
    private int restoredTscKhz;

    /** Creates the present vCPUs. They are closed with the VM. */
    MachineCpus(KvmVm vm, MachineLayout topology, CpuTemplate template, CpuFeatureSet features, Cpuid host) {
        this.vm = vm;
        this.topology = topology;
        this.host = host;
        this.features = features;
        Cpuid model;
        try {
            model = template.applyTo(host);
        } catch (KvmException e) {
            throw MachineException.incompatibleCpu(e.getMessage());
        }
        Cpuid offered = features == null ? model : model.limitedTo(features);
        topology.cpus().forEach(id -> vcpus.put(id, create(id, offered)));
    }

    private KvmVcpu create(int id, Cpuid offered) {
        KvmVcpu vcpu = vm.createVcpu(topology.apicId(id));
        Cpuid own = offered.forVcpu(topology.apicId(id), topology.coresPerSocket());
        vcpu.setCpuid(own);
        cpuids.put(id, own);
        if (features != null) {
            vcpu.setCapabilities(features);
        }
        vcpu.keepTscKhz(restoredTscKhz);
        initAsFirmware(vcpu);
        return vcpu;
    }

    /** Adds a vCPU with the features of vCPU 0, which may have booted on another host. */
    KvmVcpu add(int id) {
        KvmVcpu vcpu = removed.containsKey(id) ? removed.remove(id) : create(id, cpuids.get(0));
        vcpus.put(id, vcpu);
        return vcpu;
    }

    /** Removes a vCPU whose thread has exited. */
    void remove(int id) {
        removed.put(id, vcpus.remove(id));
    }

    SortedMap<Integer, KvmVcpu> all() {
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

    /** Initializes a vCPU as firmware would. Its local APIC gets legacy interrupts on LINT0 and NMIs on LINT1. */
    private static void initAsFirmware(KvmVcpu vcpu) {
        UnsafeBuffer state = new UnsafeBuffer(ByteBuffer.allocateDirect(KvmLapicState.SIZE));

        vcpu.get(KvmIoctl.KVM_GET_LAPIC, state);
        state.putInt(KvmLapicState.REGS + LVT_LINT0, DELIVER_EXTINT, ByteOrder.LITTLE_ENDIAN);
        state.putInt(KvmLapicState.REGS + LVT_LINT1, DELIVER_NMI, ByteOrder.LITTLE_ENDIAN);
        vcpu.set(KvmIoctl.KVM_SET_LAPIC, state);
        vcpu.setFirmwareMsrs();
    }

    /** Notifies the guest that it was paused. Call this before resuming a paused or restored machine. */
    void notifyPaused() {
        vcpus.values().forEach(KvmVcpu::tellPaused);
    }

    void save(StateWriter out) {
        for (int id : vcpus.keySet()) {
            MachineStates.saveVcpu(vcpus.get(id), id, cpuids.get(id), out);
        }
    }

    /**
     * Restores the CPUID leaves of the saved vCPUs. Call this before {@link #restore}.
     *
     * @throws MachineException if this host's CPU lacks one of their features
     */
    void restoreCpuids(StateReader in) {
        CpuFeatureSet offered = host.features();
        for (int id : vcpus.keySet()) {
            Cpuid saved = MachineStates.cpuid(in, id);
            CpuFeatureSet missing = saved.features().missingOn(offered);
            if (!missing.isEmpty() && (features != null || saved.missingOn(host) != null)) {
                throw MachineException.missingCpuFeatures(missing.summary());
            }
            vcpus.get(id).setCpuid(saved);
            cpuids.put(id, saved);
        }
    }

    void restore(StateReader in) {
        int khz = MachineStates.tscKhz(in);
        restoredTscKhz = khz;
        if (!vcpus.values().stream().allMatch(vcpu -> vcpu.keepTscKhz(khz))) {
            LOG.warn(
                    "this host cannot run the guest's time stamp counter (TSC) at its saved frequency of {}"
                            + " kHz. The guest's clock stays correct only if it uses kvm-clock",
                    khz);
        }
        for (int id : vcpus.keySet()) {
            MachineStates.restoreVcpu(vcpus.get(id), id, in);
        }
    }
}
