package dev.stardust.hypervisor.virtio.blk;

import dev.stardust.hypervisor.memory.SharedWindow;
import java.util.BitSet;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * The read-only window into which the disks of one machine map chunks, one in each slot. It is created at the first
 * mapping, so other guests pay nothing for it. Thread-safe.
 */
public final class ChunkWindow implements AutoCloseable {
    /** The start of the hole below 4 GiB. The registers of devices begin 256 MiB above it. */
    static final long ADDRESS = 0xc000_0000L;

    static final int SLOTS = 512;

    /** Each used slot is a mapping of the worker, which must stay far below the kernel's default limit of 65,530. */
    private static final int SLOTS_PER_PROCESS = 50 * SLOTS;

    private static final AtomicInteger USED_IN_PROCESS = new AtomicInteger();

    private static final long SLOT_BYTES = DiskExtent.MAX_CHUNK_BYTES;

    private final Consumer<SharedWindow> expose;
    private final BitSet used = new BitSet();
    private SharedWindow window;

    /** @param expose makes the window visible to the guest */
    public ChunkWindow(Consumer<SharedWindow> expose) {
        this.expose = expose;
    }

    static long address(int slot) {
        return ADDRESS + slot * SLOT_BYTES;
    }

    /** Returns the lowest free slot, or -1. The slot stays free while the caller holds this object's lock. */
    synchronized int freeSlot() {
        int slot = used.nextClearBit(0);
        return slot < SLOTS && USED_IN_PROCESS.get() < SLOTS_PER_PROCESS ? slot : -1;
    }

    synchronized void map(int slot, int fd) {
        if (used.get(slot)) {
            throw new IllegalArgumentException("two chunks are mapped into slot " + slot);
        }
        if (window == null) {
            create();
        }
        window.map(slot * SLOT_BYTES, SLOT_BYTES, fd, 0);
        used.set(slot);
        USED_IN_PROCESS.incrementAndGet();
    }

    private void create() {
        window = new SharedWindow(ADDRESS, SLOTS * SLOT_BYTES);
        try {
            expose.accept(window);
        } catch (RuntimeException e) {
            close();
            throw e;
        }
    }

    synchronized void unmap(int slot) {
        window.unmap(slot * SLOT_BYTES, SLOT_BYTES);
        used.clear(slot);
        USED_IN_PROCESS.decrementAndGet();
    }

    /** The vCPUs and devices must have stopped. */
    @Override
    public synchronized void close() {
        if (window != null) {
            window.close();
            window = null;
            USED_IN_PROCESS.addAndGet(-used.cardinality());
            used.clear();
        }
    }
}
