package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryRegion;
import java.util.ArrayList;
import java.util.List;

/**
 * The E820 memory map that describes a guest's physical memory to its kernel.
 *
 * @param ranges non-overlapping ranges in ascending order
 */
record MemoryMap(List<Range> ranges) {
    static final int RAM = 1;
    static final int RESERVED = 2;

    /** The end of usable low RAM. On a PC, firmware data lies above it, and there is no RAM from 0xa0000. */
    private static final long LOW_END = 0x9fc00;

    private static final long HIGH_START = 0x100000;

    record Range(long start, long sizeBytes, int type) {}

    /**
     * The map of a machine.
     *
     * @throws BootException if memory does not reach beyond the first MiB
     */
    static MemoryMap of(GuestMemory memory) {
        if (memory.lowBytes() <= HIGH_START) {
            throw new BootException(
                    "the VM has no memory above the first MiB, where the kernel is loaded. Give the VM more memory");
        }
        List<Range> ranges = new ArrayList<>();
        ranges.add(new Range(0, LOW_END, RAM));
        ranges.add(new Range(LOW_END, HIGH_START - LOW_END, RESERVED));
        for (MemoryRegion region : memory.regions()) {
            long start = Math.max(region.guestAddress(), HIGH_START);
            ranges.add(new Range(start, region.end() - start, RAM));
        }
        return new MemoryMap(List.copyOf(ranges));
    }
}
