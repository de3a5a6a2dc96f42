package dev.stardust.ops.cluster.overview;

import dev.stardust.ops.resource.Nodes;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Shares a slow cluster status between the requests of all pages. The status plans the loss of each host and zone,
 * which takes seconds with thousands of VMs. Thread-safe.
 */
final class RecentStatus {
    /** A status that takes less time is never reused, so a small cluster always shows its current problems. */
    private static final long SLOW_NS = TimeUnit.MILLISECONDS.toNanos(400);

    /** A status is reused for this many times its duration, which limits its cost. */
    private static final int LIFE_FACTOR = 200;

    private static final long MAX_LIFE_NS = TimeUnit.MINUTES.toNanos(5);

    private Nodes.Cluster status;
    private Set<String> livingThen;
    private long expiresNs;

    /** Returns the last status, unless it has expired, had no leader, or other hosts were alive then. Blocks. */
    synchronized Nodes.Cluster get(Set<String> living, Supplier<Nodes.Cluster> read) {
        long startNs = System.nanoTime();
        if (!living.equals(livingThen) || startNs - expiresNs >= 0) {
            status = read.get();
            livingThen = Set.copyOf(living);
            long tookNs = System.nanoTime() - startNs;
            boolean isReused = tookNs >= SLOW_NS && !status.leader().equals(Nodes.NO_LEADER);
            expiresNs = startNs + (isReused ? Math.min(MAX_LIFE_NS, tookNs * LIFE_FACTOR) : 0);
        }
        return status;
    }
}
