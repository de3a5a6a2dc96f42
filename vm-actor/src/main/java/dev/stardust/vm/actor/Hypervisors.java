package dev.stardust.vm.actor;

import dev.stardust.hypervisor.boot.BootException;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.boot.KernelKind;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.qemu.Accelerator;
import dev.stardust.vm.qemu.QemuSupport;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.StoredBootFile;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Supplier;

/**
 * The hypervisors that are available on this host. Also chooses one for a VM that does not request a specific
 * hypervisor.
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
     * Chooses the hypervisor for a VM on this host.
     *
     * @throws IllegalStateException with advice for the user if none can run the VM
     */
    Hypervisor choose(ResolvedSpec spec) {
        Hypervisor chosen = spec.hypervisor();
        if (chosen == Hypervisor.AUTO) {
            boolean best = isLinux(spec) ? kvm.linux() : kvm.usable();
            chosen = best || !qemu.usable() ? Hypervisor.KVM : Hypervisor.QEMU;
        }
        if (chosen == Hypervisor.KVM && !kvm.usable()) {
            throw new IllegalStateException("cannot run VM " + spec.name() + ": KVM is not usable on this host: "
                    + kvm.why() + (qemu.usable() ? "" : "; QEMU is not usable either: " + qemu.why()));
        }
        if (chosen == Hypervisor.QEMU && !qemu.usable()) {
            throw new IllegalStateException("cannot run VM " + spec.name()
                    + ": it requires QEMU, which is not usable on this host: " + qemu.why());
        }
        return chosen;
    }

    /**
     * Returns the label of the VM's hypervisor on this host, such as "kvm" or "qemu/tcg", or an empty string if none
     * can run it.
     */
    String describe(ResolvedSpec spec) {
        try {
            return choose(spec) == Hypervisor.KVM
                    ? "kvm"
                    : "qemu/" + qemu.accelerator().name().toLowerCase(Locale.ROOT);
        } catch (IllegalStateException e) {
            return "";
        }
    }

    /** Returns whether the guest may be Linux, which needs more KVM features than small kernels do. */
    private static boolean isLinux(ResolvedSpec spec) {
        if (spec.linux() != null || spec.extras().cd() != null) {
            return true;
        }
        Boot boot = spec.boot();
        if (boot.kernel() == null || boot.protocol() == BootSpec.Protocol.LINUX) {
            return boot.kernel() != null;
        }
        return StoredBootFile.named(boot.kernel())
                .map(StoredBootFile::linux)
                .orElseGet(() -> isLinux(Path.of(boot.kernel())));
    }

    /**
     * Returns whether a file is a Linux kernel. For a file that is no kernel at all it returns false, and the start
     * reports the error.
     */
    public static boolean isLinux(Path kernel) {
        try {
            return KernelKind.of(kernel).stream().anyMatch(kind -> kind.startsWith("Linux"));
        } catch (BootException e) {
            return false;
        }
    }

    /** Returns whether the VM runs in software emulation (QEMU with TCG) on this host. */
    boolean emulates(ResolvedSpec spec) {
        return choose(spec) == Hypervisor.QEMU && qemu().accelerator() == Accelerator.TCG;
    }
}
