package dev.stardust.vm.start;

import dev.stardust.hypervisor.boot.BootException;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.boot.KernelKind;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.qemu.Accelerator;
import dev.stardust.vm.qemu.QemuSupport;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.StoredBootFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Locale;

/**
 * Chooses the hypervisor for each VM among those that this host can use.
 *
 * <p>Internal: not part of the supported API.
 *
 * @param kvm which guests the host's KVM can run
 * @param qemu whether QEMU is available, and with which accelerator
 */
public record HypervisorChoice(KvmSupport kvm, QemuSupport qemu) {
    /**
     * Chooses the hypervisor for a VM on this host.
     *
     * @throws IllegalStateException with advice for the user if none can run the VM
     */
    public Hypervisor choose(ResolvedSpec spec) {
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
    public String describe(ResolvedSpec spec) {
        try {
            return choose(spec) != Hypervisor.QEMU
                    ? choose(spec).label()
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

    /** Returns the accelerator of a VM on QEMU, or null for Stardust's own VMM. */
    Accelerator accelerator(ResolvedSpec spec) {
        return choose(spec) == Hypervisor.QEMU ? qemu.accelerator() : null;
    }

    /**
     * Names the machine that a guest sees. Unless it is emulated, that includes the host's CPU with the features that
     * the host's kernel exposes.
     */
    String machine(ResolvedSpec spec) throws IOException {
        // Boots cached under the name "kvm" saw an invariant TSC, and are not reused.
        String type = accelerator(spec) == null ? "kvm-2" : qemu.machine();
        return emulates(spec) ? type : type + "/" + System.getProperty("os.version") + "/" + HostFacts.HERE.processor();
    }

    /** Returns whether the VM runs in software emulation (QEMU with TCG) on this host. */
    public boolean emulates(ResolvedSpec spec) {
        return accelerator(spec) == Accelerator.TCG;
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
}
