package dev.stardust.vm.qemu;

import dev.stardust.hypervisor.memory.DirtyBitmap;

/** Tells which pages a guest of QEMU writes, for QEMU keeps its own log to itself. */
interface WriteLog extends AutoCloseable {
    /** As {@link dev.stardust.hypervisor.machine.LocalMachine#collectDirty}. */
    void collect(DirtyBitmap into, boolean running);

    /** Lets this process see all that the guest has written. */
    void refresh();

    @Override
    void close();
}
