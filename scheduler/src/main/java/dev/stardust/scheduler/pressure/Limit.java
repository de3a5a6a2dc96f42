package dev.stardust.scheduler.pressure;

import dev.stardust.vm.memory.SystemMemory;
import java.util.List;

/**
 * A bound on a host's memory. The host is short when less than the margin is free, and critically short below half of it.
 *
 * @param name what has the limit, for messages
 * @param kills whether the kernel kills a process that exceeds the limit
 */
record Limit(String name, long totalBytes, long freeBytes, long marginBytes, boolean kills) {
    static final double CRITICAL = 0.5;
    static final double SHORT = 1;
    static final double RELIEVED = 1.25;

    private static final int NODE_DIVISOR = 10;
    private static final int KERNEL_DIVISOR = 16;
    private static final long MIN_KERNEL_MARGIN = 256 << 20;
    private static final long MAX_KERNEL_MARGIN = 4L << 30;

    /** Returns the limit that {@code --memory-mib} sets. */
    static Limit ofNode(long totalBytes, long usedBytes) {
        return new Limit("the node", totalBytes, totalBytes - usedBytes, totalBytes / NODE_DIVISOR, false);
    }

    /** Even a small machine needs a margin for what guests can write until they are paused. */
    static Limit of(SystemMemory.Limit system) {
        long total = system.totalBytes();
        long margin =
                Math.max(Math.min(MIN_KERNEL_MARGIN, total / 4), Math.min(MAX_KERNEL_MARGIN, total / KERNEL_DIVISOR));
        return new Limit(system.name(), total, system.freeBytes(), margin, true);
    }

    /** Returns the free bytes above that many margins; negative if fewer are free. */
    long above(double margins) {
        return freeBytes - (long) (margins * marginBytes);
    }

    /** Returns {@link #above(double)} for the tightest limit. */
    static long above(List<Limit> limits, double margins) {
        return limits.stream().mapToLong(limit -> limit.above(margins)).min().orElse(Long.MAX_VALUE);
    }

    /** Does not contain the free memory, so that the text in the cluster state rarely changes. */
    String shortage() {
        return name + " has used over " + ((totalBytes - marginBytes) >> 20) + " of its " + (totalBytes >> 20) + " MiB";
    }
}
