package dev.stardust.hypervisor.virtio.balloon;

/**
 * The memory statistics that a guest reports through its balloon driver (virtio 1.2, section 5.5.6.4). The values are
 * not verified. A missing value is {@link #NOT_TOLD}.
 *
 * @param atMs the time of the report, in milliseconds since 1970
 * @param swapInBytes read from swap space since boot
 * @param swapOutBytes written to swap space since boot
 * @param majorFaults page faults that required I/O since boot
 * @param minorFaults other page faults since boot
 * @param freeBytes unused memory
 * @param totalBytes the guest's total memory
 * @param availableBytes memory available to new programs without swapping
 * @param cacheBytes quickly reclaimable memory, such as cached files
 * @param hugePageAllocations successful huge page allocations since boot
 * @param hugePageFailures failed huge page allocations since boot
 */
public record GuestStats(
        long atMs,
        long swapInBytes,
        long swapOutBytes,
        long majorFaults,
        long minorFaults,
        long freeBytes,
        long totalBytes,
        long availableBytes,
        long cacheBytes,
        long hugePageAllocations,
        long hugePageFailures) {
    /** The value of a statistic that the guest does not report. */
    public static final long NOT_TOLD = -1;

    /** Tags that are known: 0 to 9, in the order of the components. */
    static final int TAGS = 10;

    static GuestStats of(long atMs, long[] byTag) {
        return new GuestStats(
                atMs, byTag[0], byTag[1], byTag[2], byTag[3], byTag[4], byTag[5], byTag[6], byTag[7], byTag[8],
                byTag[9]);
    }
}
