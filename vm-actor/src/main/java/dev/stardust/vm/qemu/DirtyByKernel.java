package dev.stardust.vm.qemu;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.ForeignWrites;

/** Has the kernel tell the pages that were written: exactly those, at a cost that hardly grows with the others. */
final class DirtyByKernel implements WriteLog {
    private final ForeignWrites writes;
    private final BasePages clone;
    private final DirtyBitmap fresh;
    private final DirtyBitmap untold;

    /** @param clone null where QEMU's RAM is this process's */
    DirtyByKernel(ForeignWrites writes, long sizeBytes, BasePages clone) {
        this.writes = writes;
        this.clone = clone;
        fresh = DirtyBitmap.forBytes(sizeBytes);
        untold = DirtyBitmap.forBytes(sizeBytes);
    }

    @Override
    public void collect(DirtyBitmap into, boolean running) {
        if (running) {
            refresh(); // Else its pause has.
        }
        untold.drainInto(into);
    }

    @Override
    public void refresh() {
        writes.collect(fresh);
        if (clone != null) {
            clone.refresh(fresh);
        }
        fresh.drainInto(untold);
    }

    @Override
    public void close() {
        writes.close();
    }
}
