package dev.stardust.vm.worker.save;

import java.util.List;

/**
 * The state of a VM's persistent memory, for users.
 *
 * @param persistentBytes the configured size, or the memory that the regions use if that is more
 * @param reservedBytes the memory that neither the regions nor the guest's RAM use
 * @param usedBytes the memory that the regions use
 * @param balloonBytes the part of the guest's RAM that the balloon has added to the reserve
 * @param restored what the guest found at its last start: empty, clean, unclean, rejected, withheld or lost
 * @param reason explains {@code restored}; may be empty
 * @param savedAtMs the time of the last save, or 0
 * @param savedBytes the bytes that the last save wrote
 * @param shutdownBytes the bytes that the last save before the last start wrote
 * @param problem why the last attempt to save, record or replicate failed; empty if it succeeded
 */
public record MemoryStatus(
        long persistentBytes,
        long reservedBytes,
        long usedBytes,
        long balloonBytes,
        String restored,
        String reason,
        long savedAtMs,
        long savedBytes,
        long shutdownBytes,
        String problem,
        List<Region> regions) {}
