package dev.stardust.vm.spec;

import dev.stardust.vm.qemu.Accelerator;

/**
 * What a VM takes of its host's memory beside its guest's RAM, in MiB, rounded up from what was measured: docs/internals/performance.md.
 * Placement counts it, and {@code inspect} shows what it is at the moment.
 */
public final class Overhead {
    /** A VM's part of a worker that others share: threads, tables of the kernel, what was read of disks. */
    private static final int KVM = 3;

    /** The same, and a process of QEMU without translated code. */
    private static final int QEMU = 32;

    /** A JVM of its own. */
    private static final int OWN_WORKER = 70;

    private Overhead() {}

    /**
     * Beside the guest's RAM.
     *
     * @param on what runs it; where that is not known, it costs what the dearer one does
     * @param guestMib its guest's RAM
     * @param ownWorker whether it shares no worker
     */
    public static int mib(Hypervisor on, int guestMib, boolean ownWorker) {
        int base = on == Hypervisor.KVM ? KVM : QEMU + Accelerator.translationMib(guestMib);
        return base + (ownWorker ? OWN_WORKER : 0);
    }
}
