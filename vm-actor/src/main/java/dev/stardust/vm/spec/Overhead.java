package dev.stardust.vm.spec;

/**
 * Estimates the host memory that a VM needs in addition to its guest RAM, for placement. The values are in MiB and are
 * rounded up from the measurements in docs/internals/performance.md. {@code inspect} shows the actual use.
 */
public final class Overhead {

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
        return on.driver().overheadMib(guestMib) + (ownWorker ? OWN_WORKER : 0);
    }
}
