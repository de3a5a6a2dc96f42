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
 * What runs guests on this host, and what of it is chosen for a VM that does not say.
 *
 * @param kvm what its KVM is good for
 * @param qemu whether there is a QEMU
 */
public record Hypervisors(KvmSupport kvm, QemuSupport qemu) {
    /**
     * Looks what there is of those that may be used.
     *
     * @param allowed which may
     * @param kvm finds out what KVM is good for; not asked if it may not be used
     * @param accelerator what QEMU is to run on, or null for what is best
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

    /** The levels of CPU that each cannot show to guests, for the registry. What QEMU translates has them all. */
    public Map<Hypervisor, List<String>> lackedCpus() {
        List<String> levels = kvm.lacks().stream().map(CpuTemplate::label).toList();
        return qemu.accelerator() == Accelerator.KVM
                ? Map.of(Hypervisor.KVM, levels, Hypervisor.QEMU, levels)
                : Map.of(Hypervisor.KVM, levels);
    }

    /** Those that there are, for the registry. */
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
     * What runs that VM here.
     *
     * @throws IllegalStateException if nothing does, that says what to do
     */
    Hypervisor choose(ResolvedSpec spec) {
        Hypervisor chosen = spec.hypervisor();
        if (chosen == Hypervisor.AUTO) {
            boolean best = isLinux(spec) ? kvm.linux() : kvm.usable();
            chosen = best || !qemu.usable() ? Hypervisor.KVM : Hypervisor.QEMU;
        }
        if (chosen == Hypervisor.KVM && !kvm.usable()) {
            throw new IllegalStateException("this host has no KVM that VM " + spec.name() + " could run on: "
                    + kvm.why() + (qemu.usable() ? "" : "; and no QEMU: " + qemu.why()));
        }
        if (chosen == Hypervisor.QEMU && !qemu.usable()) {
            throw new IllegalStateException(
                    "VM " + spec.name() + " asks for QEMU, which this host cannot use: " + qemu.why());
        }
        return chosen;
    }

    /** What runs that VM here, in words: "kvm", or "qemu/tcg"; empty if nothing does. */
    String describe(ResolvedSpec spec) {
        try {
            return choose(spec) == Hypervisor.KVM
                    ? "kvm"
                    : "qemu/" + qemu.accelerator().name().toLowerCase(Locale.ROOT);
        } catch (IllegalStateException e) {
            return "";
        }
    }

    /** Whether its guest takes more of a KVM than small kernels do. */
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

    /** Whether a file is a Linux; not if it is no kernel at all, which whoever starts it will tell. */
    public static boolean isLinux(Path kernel) {
        try {
            return KernelKind.of(kernel).stream().anyMatch(kind -> kind.startsWith("Linux"));
        } catch (BootException e) {
            return false;
        }
    }

    /** Whether the code of a VM's guest is translated here. */
    boolean emulates(ResolvedSpec spec) {
        return choose(spec) == Hypervisor.QEMU && qemu().accelerator() == Accelerator.TCG;
    }
}
