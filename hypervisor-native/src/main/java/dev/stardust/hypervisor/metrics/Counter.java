package dev.stardust.hypervisor.metrics;

import java.util.concurrent.atomic.AtomicLong;

/** A metrics counter with one writer at a time and any number of readers. It does not allocate. */
public final class Counter {
    private final AtomicLong value = new AtomicLong();

    /** Adds one. */
    public void increment() {
        add(1);
    }

    /** Adds to the counter. No atomic update is needed, because there is only one writer. */
    public void add(long amount) {
        value.setRelease(value.getPlain() + amount);
    }

    /** Returns the current total. */
    public long get() {
        return value.get();
    }
}
