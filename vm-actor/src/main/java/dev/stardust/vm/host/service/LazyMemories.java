package dev.stardust.vm.host.service;

import dev.stardust.chunk.ring.RingTier;
import dev.stardust.vm.machine.LazyMemoryLoader;
import dev.stardust.vm.worker.client.Workers;

/**
 * Lazy loading of saved memory: lets restored VMs run while their memory is still being fetched from other hosts.
 * {@link LazyMemoryLoader} does the work. Thread-safe.
 */
public final class LazyMemories implements AutoCloseable {
    private final LazyMemoryLoader loader;

    /**
     * Creates the loader.
     *
     * @param leastBytes a saved memory with fewer non-zero bytes is fetched completely before the VM starts
     */
    public LazyMemories(RingTier chunks, FirstReads firstReads, Workers workers, long leastBytes) {
        loader = new LazyMemoryLoader(chunks, firstReads.lists(), workers, leastBytes);
    }

    LazyMemoryLoader loader() {
        return loader;
    }

    @Override
    public void close() {
        loader.close();
    }
}
