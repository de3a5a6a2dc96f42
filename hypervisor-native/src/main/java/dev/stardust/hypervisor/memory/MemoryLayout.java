package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.memory.MemoryRegion.Kind;
import java.util.ArrayList;
import java.util.List;

/**
 * The layout of a guest's RAM in its physical address space. RAM starts at address 0, and the part that does not fit
 * below the hole for devices, interrupt controllers and firmware continues at 4 GiB. The regions are not adjacent, so a
 * contiguous guest range always lies within one region.
 *
 * @param lowBytes RAM below the hole
 * @param highBytes RAM above the hole, or 0
 * @param hotplugAddress the guest-physical start of the virtio-mem regions
 * @param hotplugBytes the size of the virtio-mem regions, or 0. They follow the boot RAM in the host mapping
 */
public record MemoryLayout(long lowBytes, long highBytes, long hotplugAddress, long hotplugBytes) {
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
        if (hotplugBytes != 0
                && (hotplugBytes < 0
                        || hotplugBytes > ((long) MOST_MIB << 20) - lowBytes - highBytes
                        || hotplugAddress <= HIGH_START + highBytes
                        || (lowBytes | highBytes | hotplugAddress | hotplugBytes) % LOW_UNIT != 0)) {
            throw new IllegalArgumentException("invalid hotplug memory of " + hotplugBytes + " bytes at address "
                    + hotplugAddress + ": it must be aligned and lie above the boot RAM, and both together must be"
                    + " at most " + MOST_MIB + " MiB");
        }
    }

    /** Creates a layout without virtio-mem regions. */
    public MemoryLayout(long lowBytes, long highBytes) {
        this(lowBytes, highBytes, 0, 0);
    }

    /** Returns a copy with virtio-mem regions of the given total size, which may be 0. */
    public MemoryLayout withHotplug(long guestAddress, long bytes) {
        return new MemoryLayout(lowBytes, highBytes, bytes == 0 ? 0 : guestAddress, bytes);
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

    /** Returns the total size of RAM, including the virtio-mem regions. */
    public long sizeBytes() {
        return lowBytes + highBytes + hotplugBytes;
    }

    /** Returns the regions for a contiguous host mapping that starts at {@code address}. */
    MemoryRegion[] regions(long address) {
        List<MemoryRegion> all = new ArrayList<>();
        all.add(new MemoryRegion(Kind.RAM, 0, lowBytes, address));
        if (highBytes > 0) {
            all.add(new MemoryRegion(Kind.RAM, HIGH_START, highBytes, address + lowBytes));
        }
        if (hotplugBytes > 0) {
            all.add(new MemoryRegion(Kind.HOTPLUG, hotplugAddress, hotplugBytes, address + lowBytes + highBytes));
        }
        return all.toArray(new MemoryRegion[0]);
    }
}
