package dev.stardust.hypervisor.machine;

import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;

/**
 * Decides how far kvm-clock advances while a guest is paused or saved. Linux derives both its wall clock and its monotonic
 * clock from it, and a jump of the monotonic clock fires watchdogs such as systemd's. So the time is left out if an agent
 * sets the wall clock afterwards. Other guests get the whole time.
 */
final class GuestClock {
    /** Shorter pauses count in full, so that they need no correction of the wall clock. */
    private static final long MAX_JUMP_NS = TimeUnit.SECONDS.toNanos(1);

    private static final long UNLIMITED = Long.MAX_VALUE;

    private final LongSupplier read;
    private final LongConsumer write;
    private volatile boolean skipsPauses;
    private long limitNs = UNLIMITED;

    GuestClock(LongSupplier read, LongConsumer write) {
        this.read = read;
        this.write = write;
    }

    void skipPauses() {
        skipsPauses = true;
    }

    /** Call it after the vCPUs have stopped, so that the guest has seen no later time. */
    void paused() {
        if (skipsPauses) {
            limitNs = read.getAsLong() + MAX_JUMP_NS;
        }
    }

    /** Returns the time at which the guest would resume now. */
    long nowNs() {
        return Math.min(read.getAsLong(), limitNs);
    }

    void restore(long savedNs, long elapsedNs) {
        limitNs = skipsPauses ? savedNs + MAX_JUMP_NS : UNLIMITED;
        write.accept(Math.min(savedNs + elapsedNs, limitNs));
    }

    /** Call it before the vCPUs run. */
    void resume() {
        if (limitNs != UNLIMITED && read.getAsLong() > limitNs) {
            write.accept(limitNs);
        }
        limitNs = UNLIMITED;
    }
}
