package dev.stardust.vm.spec;

import dev.stardust.vm.qemu.Accelerator;

/**
 * Estimates the host memory that a VM needs in addition to its guest RAM, for placement. The values are in MiB and are
 * rounded up from the measurements in docs/internals/performance.md. {@code inspect} shows the actual use.
 */
public final class Overhead {
    /** A VM's share of a shared worker: threads, kernel tables and cached disk data. */
    private static final int KVM = 3;

    /** The worker share plus a QEMU process, excluding its translation cache. */
    private static final int QEMU = 32;

    /** A dedicated worker JVM. */
    private static final int OWN_WORKER = 70;

    private Overhead() {}

    /**
     * Returns the overhead in MiB.
     *
     * @param on the hypervisor; {@code AUTO} counts as QEMU, which needs more
     * @param guestMib the guest's RAM
     * @param ownWorker whether the VM has a dedicated worker
     */
    public static int mib(Hypervisor on, int guestMib, boolean ownWorker) {
        int base = on == Hypervisor.KVM ? KVM : QEMU + Accelerator.translationMib(guestMib);
        return base + (ownWorker ? OWN_WORKER : 0);
    }
}
