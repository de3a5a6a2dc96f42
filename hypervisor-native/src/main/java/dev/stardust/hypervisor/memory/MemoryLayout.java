package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.memory.MemoryRegion.Kind;

/**
 * The layout of a guest's RAM in its physical address space. RAM starts at address 0, and the part that does not fit
 * below the hole for devices, interrupt controllers and firmware continues at 4 GiB. The regions are not adjacent, so a
 * contiguous guest range always lies within one region.
 *
 * @param lowBytes RAM below the hole
 * @param highBytes RAM above the hole, or 0
 */
public record MemoryLayout(long lowBytes, long highBytes) {
    /** The maximum RAM of a guest: 4 TiB. Every page number then fits in an {@code int}. */
    public static final int MOST_MIB = 4 << 20;

    /** The start of the RAM above the hole. */
    private static final long HIGH_START = 1L << 32;

    /** The start of the hole in Stardust's own hypervisor. */
    private static final long HOLE_START = 3L << 30;

    /**
     * The low region must be a multiple of this size, so that the high region starts at a word boundary in a dirty
     * bitmap.
     */
    private static final int LOW_UNIT = Long.SIZE * DirtyBitmap.PAGE_SIZE;

    public MemoryLayout {
        if (lowBytes <= 0
                || lowBytes > HIGH_START
                || highBytes < 0
                || highBytes > ((long) MOST_MIB << 20) - lowBytes
                || (lowBytes | highBytes) % DirtyBitmap.PAGE_SIZE != 0
                || (highBytes > 0 && lowBytes % LOW_UNIT != 0)) {
            throw new IllegalArgumentException("invalid RAM layout of " + lowBytes + " low and " + highBytes
                    + " high bytes: RAM must consist of whole 4 KiB pages and be at most " + MOST_MIB + " MiB");
        }
    }

    /** Returns the layout that Stardust's own hypervisor uses. */
    public static MemoryLayout of(long sizeBytes) {
        return split(sizeBytes, HOLE_START);
    }

    /** Returns a layout with at most {@code mostLowBytes} below the hole. */
    public static MemoryLayout split(long sizeBytes, long mostLowBytes) {
        long low = Math.min(sizeBytes, mostLowBytes);
        return new MemoryLayout(low, sizeBytes - low);
    }

    /** Returns the total size of RAM. */
    public long sizeBytes() {
        return lowBytes + highBytes;
    }

    /** Returns the regions for a contiguous host mapping that starts at {@code address}. */
    MemoryRegion[] regions(long address) {
        MemoryRegion low = new MemoryRegion(Kind.RAM, 0, lowBytes, address);
        return highBytes == 0
                ? new MemoryRegion[] {low}
                : new MemoryRegion[] {low, new MemoryRegion(Kind.RAM, HIGH_START, highBytes, address + lowBytes)};
    }
}
