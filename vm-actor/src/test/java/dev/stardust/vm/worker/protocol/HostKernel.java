package dev.stardust.vm.worker.protocol;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.hypervisor.libc.Libc;

/** Asks the kernel for its features directly, so that a fault in the product's queries cannot skip a test. */
final class HostKernel {
    private static final long LANDLOCK_CREATE_RULESET = 444;
    private static final long LANDLOCK_CREATE_RULESET_VERSION = 1;

    private HostKernel() {}

    static void assumeLandlock() {
        long abi = Libc.C.syscall(LANDLOCK_CREATE_RULESET, 0, 0, LANDLOCK_CREATE_RULESET_VERSION, 0, 0, 0);
        assumeTrue(abi > 0, "not run here: the kernel has no Landlock");
    }
}
