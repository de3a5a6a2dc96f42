package dev.stardust.vm.worker.qemu;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.platform.RunsIn;
import dev.stardust.vm.spec.driver.Accelerator;
import java.io.IOException;
import java.util.Set;

/**
 * Reports whether this host can run VMs in QEMU.
 *
 * @param usable whether the required programs are installed
 * @param accelerator the accelerator that would be used
 * @param why the path of QEMU, or the reason why it is unusable
 */
@RunsIn(BOTH)
public record QemuSupport(boolean usable, Accelerator accelerator, String why) {
    /**
     * Checks for the required programs.
     *
     * @param wanted the accelerator, or null for the best available
     * @param kvm whether this host's KVM can run Linux
     */
    public static QemuSupport find(Accelerator wanted, boolean kvm) {
        Accelerator accelerator = wanted != null ? wanted : best(HostSystem.HERE, System.getProperty("os.arch"), kvm);
        try {
            if (HostSystem.IS_LINUX) {
                Programs.require(Programs.SETPRIV, "util-linux");
            }
            return new QemuSupport(
                    true,
                    accelerator,
                    Programs.require(Programs.QEMU, "qemu-system-x86").toString());
        } catch (IOException e) {
            return new QemuSupport(false, accelerator, e.getMessage());
        }
    }

    /** Returns the accelerator and machine type. Saved states are compatible only where this value is equal. */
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
