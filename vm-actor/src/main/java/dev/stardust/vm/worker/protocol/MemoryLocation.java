package dev.stardust.vm.worker.protocol;

import java.util.List;

/**
 * Where a machine's memory is. The node requests it once, and then measures the memory without the worker.
 *
 * @param ranges the guest's memory in the worker's address space; empty if the machine has no guest RAM
 * @param child the pid of the process that runs the machine, or 0 if the worker does
 */
public record MemoryLocation(List<Range> ranges, long child) {
    /** A mapping, and the worker's descriptor of its memory file or -1. */
    public record Range(long address, long bytes, int file) {}

    public MemoryLocation {
        ranges = List.copyOf(ranges);
    }
}
