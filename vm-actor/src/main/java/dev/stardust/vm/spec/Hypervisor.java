package dev.stardust.vm.spec;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.driver.ContainerProfile;
import dev.stardust.vm.spec.driver.DriverProfile;
import dev.stardust.vm.spec.driver.KvmProfile;
import dev.stardust.vm.spec.driver.QemuProfile;
import java.util.Locale;

/** The hypervisor that runs a VM. */
@RunsIn(BOTH)
public enum Hypervisor {
    /** The host chooses: {@link #KVM} if that can run the guest, otherwise {@link #QEMU}. */
    AUTO,
    /** Stardust's own VMM on the host's KVM. */
    KVM,
    /** A QEMU process, with whichever accelerator the host has. */
    QEMU,
    /** No hypervisor: a container on the host's kernel. Users choose it with {@code runtime: container}. */
    CONTAINER;

    /** Returns the name used in output and in deployment files. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Returns the driver's profile. {@link #AUTO} counts as QEMU, which runs on every host. */
    public DriverProfile driver() {
        return switch (this) {
            case KVM -> KvmProfile.INSTANCE;
            case AUTO, QEMU -> QemuProfile.INSTANCE;
            case CONTAINER -> ContainerProfile.INSTANCE;
        };
    }

    /** Returns whether the guests share the host's kernel, and so its file locks. */
    public boolean sharesHostLocks() {
        return !driver().has(Capability.BOOTS_KERNEL);
    }

    /** Returns whether the hypervisor is known and has the capability. */
    public boolean has(Capability capability) {
        return this != AUTO && driver().has(capability);
    }
}
