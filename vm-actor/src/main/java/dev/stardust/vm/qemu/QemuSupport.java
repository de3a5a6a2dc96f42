package dev.stardust.vm.qemu;

import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.util.Set;

/**
 * Whether this host has what machines of QEMU take.
 *
 * @param usable whether it has
 * @param accelerator what runs guests' code
 * @param why why not, or where QEMU is
 */
public record QemuSupport(boolean usable, Accelerator accelerator, String why) {
    /**
     * Looks for the programs.
     *
     * @param wanted what is to run guests' code, or null for what is best
     * @param kvm whether KVM runs Linux here
     */
    public static QemuSupport find(Accelerator wanted, boolean kvm) {
        Accelerator accelerator = wanted != null ? wanted : best(HostSystem.HERE, System.getProperty("os.arch"), kvm);
        try {
            if (HostSystem.IS_LINUX) {
                Programs.require(RunningQemu.KILLER, "util-linux");
            }
            return new QemuSupport(
                    true,
                    accelerator,
                    Programs.require(QemuCommand.PROGRAM, "qemu-system-x86").toString());
        } catch (IOException e) {
            return new QemuSupport(false, accelerator, e.getMessage());
        }
    }

    /** The machine that it makes, whose saved states fit others of its kind alone. */
    public String machine() throws IOException {
        return accelerator + "/" + MachineTypes.here();
    }

    /** Guests are x86-64, which other processors can only emulate. */
    static Accelerator best(HostSystem system, String processor, boolean kvm) {
        if (!Set.of("amd64", "x86_64").contains(processor)) {
            return Accelerator.TCG;
        }
        return switch (system) {
            case LINUX -> kvm ? Accelerator.KVM : Accelerator.TCG;
            case MACOS -> Accelerator.HVF;
            case WINDOWS -> Accelerator.WHPX;
        };
    }
}
