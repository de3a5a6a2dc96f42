package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.util.Arrays;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;

/**
 * An LRU cache of a disk's decompressed extents, with up to {@link #SLOTS} buffers of 64 KiB (4 MiB) that are allocated
 * on demand. Thread safe if its loader is, and different extents then load concurrently.
 */
final class ChunkCache {
    static final int SLOTS = 64;

    /** Loads an extent's bytes to an address. */
    @FunctionalInterface
    interface Loader {
        void load(int extent, long address) throws IOException;
    }

    private final Loader loader;
    private final Slot[] slots = new Slot[SLOTS];
    private final int[] extents = new int[SLOTS];
    private final long[] used = new long[SLOTS];
    private final Queue<Slot> queued = new ConcurrentLinkedQueue<>();
    private final AtomicLong loads = new AtomicLong();
    private long clock;

    /** A buffer. Its lock is held while it is loaded, read or assigned to another extent. */
    private static final class Slot {
        final ReentrantLock lock = new ReentrantLock();
        final NativeBuffer memory = new NativeBuffer(FastCdc.MAX_CHUNK_BYTES);
        int extent;
        boolean loaded;

        /** Whether {@link #copy} has returned the extent. */
        volatile boolean returned;

        /** Set while the slot waits for {@link #loadQueued}. */
        Loader ahead;
    }

    ChunkCache(Loader loader) {
        this.loader = loader;
        Arrays.fill(extents, -1);
    }

    /** Copies a part of an extent. Returns whether this is the extent's first use since it was loaded. */
    boolean copy(int extent, int from, long address, int length) throws IOException {
        while (true) {
            Slot slot = slot(extent);
            if (slot == null) {
                LockSupport.parkNanos(RetryPolicy.FAST.delay().toNanos());
                continue;
            }
            // While another thread loads this extent, the time is better spent on the following ones.
            while (!slot.returned && slot.lock.isLocked() && loadQueued()) {}
            slot.lock.lock();
            try {
                if (slot.extent == extent) {
                    boolean first = load(slot);
                    NativeBuffer.copy(slot.memory.address() + from, address, length);
                    return first;
                }
            } finally {
                slot.lock.unlock();
            }
        }
    }

    private boolean load(Slot slot) throws IOException {
        if (slot.returned) {
            return false;
        }
        slot.ahead = null;
        if (!slot.loaded) {
            loader.load(slot.extent, slot.memory.address());
            slot.loaded = true;
        }
        slot.returned = true;
        loads.incrementAndGet();
        return true;
    }

    /**
     * Queues an extent that will probably be read soon.
     *
     * @param ahead must be thread safe
     */
    void queue(int extent, Loader ahead) {
        Slot slot = slot(extent);
        if (slot == null || !slot.lock.tryLock()) {
            return; // Another thread is loading or reading it.
        }
        try {
            if (!slot.loaded && slot.extent == extent) {
                slot.ahead = ahead;
                queued.remove(slot); // Bounds the queue if no thread takes from it.
                queued.add(slot);
            }
        } finally {
            slot.lock.unlock();
        }
    }

    /** Loads the next queued extent. Returns false if there is none. */
    boolean loadQueued() {
        Slot slot = queued.poll();
        if (slot == null) {
            return false;
        }
        slot.lock.lock();
        try {
            if (slot.ahead != null) {
                slot.ahead.load(slot.extent, slot.memory.address());
                slot.loaded = true;
            }
        } catch (IOException e) {
            // A read of the extent loads it again, and handles the failure.
        } finally {
            slot.ahead = null;
            slot.lock.unlock();
        }
        return true;
    }

    /** Empties the cache, and waits for the loads of other threads. */
    synchronized void clear() {
        for (int i = 0; i < SLOTS; i++) {
            if (slots[i] != null) {
                assign(i, -1);
            }
        }
    }

    /** Returns how many extents {@link #copy} has returned that it had to load or that were loaded ahead. */
    long loads() {
        return loads.get();
    }

    /**
     * Returns the extent's slot, which replaces the least recently used unlocked one if the extent has none. Returns
     * null instead of waiting for a slot, which would block all readers.
     */
    private synchronized Slot slot(int extent) {
        int oldest = -1;
        for (int i = 0; i < SLOTS; i++) {
            if (extents[i] == extent) {
                used[i] = ++clock;
                return slots[i];
            }
            if ((oldest < 0 || used[i] < used[oldest]) && (slots[i] == null || !slots[i].lock.isLocked())) {
                oldest = i;
            }
        }
        if (oldest < 0) {
            return null;
        }
        if (slots[oldest] == null) {
            slots[oldest] = new Slot();
        }
        if (!slots[oldest].lock.tryLock()) {
            return null;
        }
        try {
            assign(oldest, extent);
        } finally {
            slots[oldest].lock.unlock();
        }
        used[oldest] = ++clock;
        return slots[oldest];
    }

    private void assign(int i, int extent) {
        Slot slot = slots[i];
        slot.lock.lock();
        try {
            extents[i] = extent;
            slot.extent = extent;
            slot.loaded = false;
            slot.returned = false;
            slot.ahead = null;
        } finally {
            slot.lock.unlock();
        }
    }
}
