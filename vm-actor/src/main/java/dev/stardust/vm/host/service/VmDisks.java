package dev.stardust.vm.host.service;

import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.tier.memory.SharedDisks;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.vm.machine.HostDisks;
import java.nio.file.Path;

/** Prepares the disks of this host's VMs for their worker processes. {@link HostDisks} does the work. */
public final class VmDisks {
    private final HostDisks disks;

    /**
     * Creates the disk manager of a host.
     *
     * @param data the node's data directory
     * @param store this host's chunk store
     * @param chunks the chunk store of the whole cluster
     * @param shared keeps one in-memory copy of the data that several VMs read
     * @param arrivals fetches the chunks that VMs read and this host lacks
     * @param firstReads decides which chunks to fetch first
     */
    public VmDisks(
            Path data,
            ChunkStore store,
            RingTier chunks,
            SharedDisks shared,
            LazyDisks arrivals,
            FirstReads firstReads) {
        disks = new HostDisks(data, store, chunks, shared, arrivals, firstReads.lists());
    }

    public VmDisks(HostDisks disks) {
        this.disks = disks;
    }

    HostDisks disks() {
        return disks;
    }
}
