package dev.stardust.vm.spec;

import java.util.Locale;

/** The hypervisor that runs a VM. */
public enum Hypervisor {
    /** The host chooses: {@link #KVM} if that can run the guest, otherwise {@link #QEMU}. */
    AUTO,
    /** Stardust's own VMM on the host's KVM. */
    KVM,
    /** A QEMU process, with whichever accelerator the host has. */
    QEMU;

    /** Returns the name used in output and in deployment files. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }
}
