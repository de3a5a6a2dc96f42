package dev.stardust.vm.worker.export;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.vm.worker.protocol.ExtentHash;
import java.util.List;
import java.util.Objects;

/**
 * Finds the windows in which guest RAM differs from a saved memory, by hashing it in place. The guest may run, if a dirty page
 * log records its writes meanwhile.
 */
final class ParentComparison {
    private static final NativeBuffer ZERO_PAGE = new NativeBuffer(DirtyBitmap.PAGE_SIZE);

    private final GuestMemory memory;

    /** The pages that may hold data, and that no extent has matched yet. Reading any other page could allocate it. */
    private final DirtyBitmap unmatched;

    private final DirtyBitmap different;

    ParentComparison(GuestMemory memory, DirtyBitmap populated) {
        this.memory = memory;
        unmatched = DirtyBitmap.forBytes(memory.sizeBytes());
        different = DirtyBitmap.forBytes(memory.sizeBytes());
        populated.orInto(unmatched);
    }

    /** Compares extents of the saved memory. Each consists of whole pages within one window. */
    void add(List<ExtentHash> extents) {
        extents.parallelStream().forEach(this::compare);
    }

    private void compare(ExtentHash saved) {
        long offset = saved.offset();
        Objects.checkFromToIndex(offset, offset + saved.length(), memory.sizeBytes());
        long first = offset >> DirtyBitmap.PAGE_SHIFT;
        long end = (offset + saved.length()) >> DirtyBitmap.PAGE_SHIFT;
        boolean populated = true;
        for (long page = first; page < end; page++) {
            populated &= unmatched.get(page);
            unmatched.clear(page);
        }
        if (!populated
                || !saved.equals(ExtentHash.of(
                        offset, saved.length(), Blake3.hash(memory.address() + offset, saved.length())))) {
            markWindow(first);
        }
    }

    /** Adds all pages of the windows that differ. Call it after the last extent: the saved memory is zero elsewhere. */
    void finish(DirtyBitmap changed) {
        for (long page = unmatched.nextSet(0); page >= 0; page = unmatched.nextSet(page + 1)) {
            long address = memory.address() + (page << DirtyBitmap.PAGE_SHIFT);
            if (!different.get(page) && Libc.C.memcmp(address, ZERO_PAGE.address(), DirtyBitmap.PAGE_SIZE) != 0) {
                markWindow(page);
            }
        }
        different.orInto(changed);
    }

    private void markWindow(long page) {
        different.setRange(page - page % PageRuns.WINDOW_PAGES, PageRuns.WINDOW_PAGES);
    }
}
