package dev.stardust.vm.host.service;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.vm.machine.PrefetchLists;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/**
 * Prefetch lists for lazy loading: records which parts of a disk or saved memory a starting VM reads first, so that
 * other hosts fetch those parts first. {@link PrefetchLists} does the work. Thread-safe.
 */
public final class FirstReads {
    private final PrefetchLists lists;

    /**
     * Creates a recorder.
     *
     * @param ring supplies access to the cluster's chunk store for each use
     * @param arrivals is told which extents to fetch first
     * @param watchMs how long to record the reads of a start, in milliseconds
     * @param blocking executor that may wait for chunks
     */
    public FirstReads(
            KvStore kvStore, Supplier<? extends ChunkTier> ring, LazyDisks arrivals, long watchMs, Executor blocking) {
        lists = new PrefetchLists(kvStore, ring, arrivals, watchMs, blocking);
    }

    public PrefetchLists lists() {
        return lists;
    }

    /** Records that VMs have read these extents of a disk. Does not block. */
    public void read(ChunkId root, int[] extents) {
        lists.read(root, extents);
    }
}
