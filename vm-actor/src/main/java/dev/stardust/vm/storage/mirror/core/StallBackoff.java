package dev.stardust.vm.storage.mirror.core;

import dev.stardust.cluster.retry.RetryPolicy;
import java.time.Duration;

/**
 * Distrusts a standby that keeps stalling the guest, for longer each time. Otherwise the standby would rejoin at once,
 * and the guest would wait most of the time. A single stall has no effect.
 */
final class StallBackoff {
    private static final RetryPolicy PAUSES = RetryPolicy.everyMs(10_000).doublingTo(Duration.ofMinutes(2));
    private static final long FORGET_MS = Duration.ofMinutes(5).toMillis();

    private int stalls;
    private long lastMs;

    void count(long nowMs) {
        stalls = nowMs - lastMs < FORGET_MS ? Math.min(stalls + 1, Integer.SIZE) : 1;
        lastMs = nowMs;
    }

    /** Notes that the last stall still lasts. */
    void extend(long nowMs) {
        lastMs = nowMs;
    }

    boolean isActive(long nowMs) {
        return stalls > 1 && nowMs - lastMs < PAUSES.delay(stalls - 1L).toMillis();
    }
}
