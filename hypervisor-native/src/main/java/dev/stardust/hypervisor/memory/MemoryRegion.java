package dev.stardust.hypervisor.memory;

/**
 * A range of guest-physical addresses that is backed by host memory.
 *
 * @param guestAddress the first guest-physical address
 * @param address the address of the first byte in this process
 */
public record MemoryRegion(Kind kind, long guestAddress, long sizeBytes, long address) {
    /** The guest's access rights to a memory region. */
    public enum Kind {
        /** Read and write. */
        RAM,
        /** Read-only. A write causes an MMIO exit. */
        ROM,
        /** Read and write, once the guest has plugged it through virtio-mem. It is not in the boot memory map. */
        HOTPLUG
    }

    /** Returns the exclusive end address. */
    public long end() {
        return guestAddress + sizeBytes;
    }

    /** Returns the part of this region between two guest-physical addresses. */
    public MemoryRegion slice(long from, long to) {
        return new MemoryRegion(kind, from, to - from, address + (from - guestAddress));
    }

    /** Returns whether a range lies within this region. Safe for any argument values. */
    boolean contains(long from, long length) {
        // If the subtraction overflows, the offset exceeds any valid size.
        long offset = from - guestAddress;
        return offset >= 0 && length >= 0 && length <= sizeBytes - offset;
    }
}
