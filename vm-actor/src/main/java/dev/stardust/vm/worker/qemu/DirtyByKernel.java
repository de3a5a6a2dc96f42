package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.ForeignWrites;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.TouchedPages;

/**
 * Tracks dirty guest pages through the kernel's write protection. The result is exact, and clean pages cost almost
 * nothing.
 */
final class DirtyByKernel implements WriteLog {
    private final ForeignWrites writes;
    private final BasePages clone;
    private final UsedSections used;
    private final DirtyBitmap fresh;
    private final DirtyBitmap untold;
    /** The written pages of a clone that its view does not have yet. */
    private final DirtyBitmap unloaded;

    /** @param clone null if QEMU's RAM is shared with this process */
    DirtyByKernel(ForeignWrites writes, GuestMemory memory, BasePages clone) {
        long sizeBytes = memory.sizeBytes();
        used = new UsedSections(offset -> TouchedPages.nextData(memory.file(), offset));
        this.writes = writes;
        this.clone = clone;
        fresh = DirtyBitmap.forBytes(sizeBytes);
        unloaded = DirtyBitmap.forBytes(sizeBytes);
        untold = DirtyBitmap.forBytes(sizeBytes);
    }

    @Override
    public void collect(DirtyBitmap into, boolean running) {
        if (running) {
            copyFresh(); // Pausing the guest has already refreshed the view.
        }
        untold.drainInto(into);
    }

    @Override
    public void refresh() {
        load(0, unloaded.pages());
        copyFresh();
    }

    @Override
    public void refreshLazily() {
        if (clone == null) {
            copyFresh();
        } else {
            writes.collect(unloaded);
            unloaded.orInto(untold);
        }
    }

    @Override
    public void load(long firstPage, long count) {
        long end = firstPage + count;
        for (long page = unloaded.nextSet(firstPage); page >= 0 && page < end; page = unloaded.nextSet(page)) {
            long first = page;
            for (; page < end && unloaded.get(page); page++) {
                unloaded.clear(page);
            }
            clone.readFromGuest(first, page - first);
        }
    }

    private void copyFresh() {
        if (clone == null) {
            // Write protection gives every page of a shared mapping a page table entry, which a scan would have to
            // read.
            used.forEach((offset, bytes) -> writes.collect(fresh, offset, bytes));
        } else {
            writes.collect(fresh);
            clone.refresh(fresh);
        }
        fresh.drainInto(untold);
    }

    @Override
    public void close() {
        writes.close();
    }
}
