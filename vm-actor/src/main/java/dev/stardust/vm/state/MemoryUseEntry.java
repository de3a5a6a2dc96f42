package dev.stardust.vm.state;

import java.util.Map;

/**
 * What a host has measured, under the cluster state key {@code memory-use/ID}. It expires with the host's lease.
 *
 * @param revision {@code usedMib} covers the VMs that were placed on the host up to this revision of the cluster state
 * @param usedMib the measured use, plus estimates for the VMs that are still starting
 * @param largestMib the use of the largest VMs, which a migration needs on its target
 * @param shortage why the host refuses VMs, or empty
 * @param indexMib the memory of the node's chunk indexes, which is not available for VMs
 */
public record MemoryUseEntry(
        long revision, int usedMib, Map<String, Integer> largestMib, String shortage, int indexMib) {
    public MemoryUseEntry(long revision, int usedMib, Map<String, Integer> largestMib, String shortage) {
        this(revision, usedMib, largestMib, shortage, 0);
    }

    public MemoryUseEntry withIndex(int mib) {
        return new MemoryUseEntry(revision, usedMib, largestMib, shortage, mib);
    }

    public MemoryUseEntry {
        largestMib = Map.copyOf(largestMib);
    }
}
