package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.memory.DirtyBitmap;

/** Tracks the pages that a QEMU guest writes, because QEMU does not expose its own dirty log. */
interface WriteLog extends AutoCloseable {
    /** As {@link dev.stardust.hypervisor.machine.LocalMachine#collectDirty}. */
    void collect(DirtyBitmap into, boolean running);

    /** Updates this process's view of the RAM with all of the guest's writes. */
    void refresh();

    /** Like {@link #refresh}, but may leave the copying to {@link #load} and the next refresh. */
    default void refreshLazily() {
        refresh();
    }

    default void load(long firstPage, long count) {}

    @Override
    void close();
}
