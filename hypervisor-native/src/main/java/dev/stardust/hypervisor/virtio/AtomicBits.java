package dev.stardust.hypervisor.virtio;

import java.util.concurrent.atomic.AtomicInteger;

/** A lock-free bit register that vCPU threads and the queue worker can change concurrently. */
final class AtomicBits {
    private final AtomicInteger bits = new AtomicInteger();

    int get() {
        return bits.get();
    }

    boolean has(int mask) {
        return (bits.get() & mask) != 0;
    }

    void replace(int value) {
        bits.set(value);
    }

    /** Sets bits. Returns whether any of them was clear before. */
    boolean set(int mask) {
        int old;
        do {
            old = bits.get();
        } while (!bits.compareAndSet(old, old | mask));
        return (mask & ~old) != 0;
    }

    void clear(int mask) {
        int old;
        do {
            old = bits.get();
        } while (!bits.compareAndSet(old, old & ~mask));
    }
}
