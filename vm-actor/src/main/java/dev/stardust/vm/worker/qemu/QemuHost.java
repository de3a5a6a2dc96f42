package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.PageHasher;
import dev.stardust.hypervisor.sandbox.Landlock;
import dev.stardust.vm.spec.driver.Accelerator;
import java.util.function.LongConsumer;

/**
 * The host-specific settings and callbacks for a QEMU machine.
 *
 * @param accelerator the QEMU accelerator
 * @param hasher hashes pages for dirty tracking
 * @param files the Landlock rules for QEMU, or null to inherit this process's access
 * @param afterStart receives the pid once the machine's final QEMU process runs
 * @param mergesPages whether KSM may merge the guest's pages
 */
public record QemuHost(
        Accelerator accelerator, PageHasher hasher, Landlock files, LongConsumer afterStart, boolean mergesPages) {
    /** The page size used for hashing. */
    static final int PAGE_BYTES = DirtyBitmap.PAGE_SIZE;
}
