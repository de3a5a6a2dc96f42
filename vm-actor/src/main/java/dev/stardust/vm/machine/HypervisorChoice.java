package dev.stardust.vm.machine;

import dev.stardust.hypervisor.boot.BootException;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.boot.KernelKind;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.qemu.QemuSupport;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;

/**
 * Chooses the hypervisor for each VM among those that this host can use.
 *
 * @param kvm which guests the host's KVM can run
 * @param qemu whether QEMU is available, and with which accelerator
 * @param overrides returns the choice for a VM's name, or null for this one; see {@link HypervisorHistory}
 */
public record HypervisorChoice(KvmSupport kvm, QemuSupport qemu, Function<String, HypervisorChoice> overrides) {
    /** Creates the choice of a host without earlier guests. */
    public HypervisorChoice(KvmSupport kvm, QemuSupport qemu) {
        this(kvm, qemu, vm -> null);
    }

    private HypervisorChoice of(ResolvedSpec spec) {
        return Objects.requireNonNullElse(overrides.apply(spec.name()), this);
    }

    /**
     * Chooses the hypervisor for a VM on this host.
     *
     * @throws IllegalStateException with advice for the user if none can run the VM
     */
    public Hypervisor choose(ResolvedSpec spec) {
        return of(spec).chooseAvailable(spec);
    }

    /** Like {@link #choose}, but returns the hypervisor even if this host cannot use it. */
    public Hypervisor preferred(ResolvedSpec spec) {
        return of(spec).resolveAuto(spec);
    }

    private Hypervisor resolveAuto(ResolvedSpec spec) {
        if (spec.hypervisor() != Hypervisor.AUTO) {
            return spec.hypervisor();
        }
        boolean best = isLinux(spec) ? kvm.linux() : kvm.usable();
        return best || !qemu.usable() ? Hypervisor.KVM : Hypervisor.QEMU;
    }

    private Hypervisor chooseAvailable(ResolvedSpec spec) {
        Hypervisor chosen = resolveAuto(spec);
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
                    : "qemu/" + accelerator(spec).name().toLowerCase(Locale.ROOT);
        } catch (IllegalStateException e) {
            return "";
        }
    }

    /** Returns why this node cannot create a machine for a guest that started before it did, with the remedy. */
    public Optional<String> whyUnavailable(ResolvedSpec spec) {
        Hypervisor needed = choose(spec);
        if (needed == Hypervisor.QEMU && !qemu.usable()) {
            return Optional.of("it was started on QEMU, which this node lacks (" + qemu.why()
                    + "). Restart the node with QEMU available");
        }
        boolean needsKvm = needed == Hypervisor.KVM
                || (accelerator(spec) == Accelerator.KVM && qemu.accelerator() != Accelerator.KVM);
        return needsKvm && !kvm.usable()
                ? Optional.of("it was started on KVM, which this node lacks (" + kvm.why() + "). Restart the node "
                        + (kvm.timeoutWarning().isPresent() ? "when the host is less busy" : "with KVM available"))
                : Optional.empty();
    }

    /** Returns a warning if the VM is emulated only because the KVM probe timed out. */
    Optional<String> fallbackWarning(ResolvedSpec spec) {
        return kvm.timeoutWarning()
                .filter(warning -> spec.hypervisor() == Hypervisor.AUTO && qemu.usable() && emulates(spec))
                .map(warning -> "warning: it runs on QEMU's slow emulation, because " + warning);
    }

    /** Returns whether the guest may be Linux, which needs more KVM features than small kernels do. */
    static boolean isLinux(ResolvedSpec spec) {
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
        return choose(spec) == Hypervisor.QEMU ? of(spec).qemu.accelerator() : null;
    }

    /**
     * Names the machine that a guest sees. Unless it is emulated, that includes the host's CPU with the features that
     * the host's kernel exposes.
     */
    public String machine(ResolvedSpec spec) throws IOException {
        // Boots cached under the name "kvm" saw an invariant TSC, and are not reused.
        String type = accelerator(spec) == null ? "kvm-2" : of(spec).qemu.machine();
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
            return KernelKind.formats(kernel).contains(KernelKind.Format.BZ_IMAGE);
        } catch (BootException e) {
            return false;
        }
    }
}
