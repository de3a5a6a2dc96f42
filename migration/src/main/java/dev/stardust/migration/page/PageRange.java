package dev.stardust.migration.page;

import dev.stardust.hypervisor.memory.GuestMemory;

/**
 * A range of native memory, such as guest RAM or a mapped base. It must stay mapped while it is in use.
 *
 * @param address the native address of page 0, aligned to 4 KiB
 * @param pages the number of 4 KiB pages
 */
public record PageRange(long address, int pages) {
    public PageRange {
        if (address == 0 || (address & (Pages.SIZE - 1)) != 0 || pages <= 0) {
            throw new IllegalArgumentException(
                    "invalid page range: address " + Long.toHexString(address) + ", " + pages + " pages");
        }
    }

    /** Returns the range of a guest's RAM. */
    public static PageRange of(GuestMemory memory) {
        return new PageRange(memory.address(), Math.toIntExact(memory.sizeBytes() / Pages.SIZE));
    }

    long page(int number) {
        return address + (long) number * Pages.SIZE;
    }
}
