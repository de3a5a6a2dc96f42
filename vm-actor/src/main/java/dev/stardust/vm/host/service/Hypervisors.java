package dev.stardust.vm.host.service;

import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.machine.HypervisorChoice;
import dev.stardust.vm.machine.OfferedCpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;

/**
 * The hypervisors that are available on this host.
 *
 * @param kvm which guests the host's KVM can run
 * @param qemu whether QEMU is available, and with which accelerator
 */
public record Hypervisors(KvmSupport kvm, QemuSupport qemu) {
    /**
     * Probes the allowed hypervisors.
     *
     * @param allowed the node's --hypervisor setting
     * @param kvm probes KVM; not called if KVM is not allowed
     * @param accelerator QEMU's accelerator, or null for the best available
     */
    public static Hypervisors find(Hypervisor allowed, Supplier<KvmSupport> kvm, Accelerator accelerator) {
        String forbidden = "the node was started with --hypervisor " + allowed.label();
        KvmSupport found = allowed == Hypervisor.QEMU
                ? KvmSupport.none(forbidden)
                : HostSystem.IS_LINUX ? kvm.get() : KvmSupport.none(HostSystem.needsLinux("KVM"));
        return new Hypervisors(
                found,
                allowed == Hypervisor.KVM
                        ? new QemuSupport(false, Accelerator.TCG, forbidden)
                        : QemuSupport.find(accelerator, found.linux()));
    }

    /**
     * Returns the CPU levels that each hypervisor cannot offer to guests, for the cluster state. QEMU's emulation
     * offers all levels.
     */
    public Map<Hypervisor, List<String>> lackedCpus() {
        List<String> levels = kvm.lacks().stream().map(CpuTemplate::label).toList();
        return qemu.accelerator() == Accelerator.KVM
                ? Map.of(Hypervisor.KVM, levels, Hypervisor.QEMU, levels)
                : Map.of(Hypervisor.KVM, levels);
    }

    /** Returns the CPU features of each hypervisor, for the cluster state. */
    public List<String> cpuFeatures() {
        return OfferedCpus.find(kvm, qemu).sets().stream().map(String::valueOf).toList();
    }

    /** Returns the usable hypervisors, for the cluster state. */
    public List<Hypervisor> usable() {
        List<Hypervisor> usable = new ArrayList<>();
        if (kvm.usable()) {
            usable.add(Hypervisor.KVM);
        }
        if (qemu.usable()) {
            usable.add(Hypervisor.QEMU);
        }
        return usable;
    }

    /**
     * Returns whether a file is a Linux kernel. For a file that is no kernel at all it returns false, and the start
     * reports the error.
     */
    public static boolean isLinux(Path kernel) {
        return HypervisorChoice.isLinux(kernel);
    }

    HypervisorChoice choice() {
        return new HypervisorChoice(kvm, qemu);
    }
}
