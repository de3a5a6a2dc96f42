package dev.stardust.vm.storage.mirror;

import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Spaces the sessions of a primary whose source keeps failing. Each session begins with a transaction, so they would fill
 * the Raft log. Not thread-safe.
 */
final class SessionBackoff {
    private static final int FREE_FAILURES = 3;
    private static final RetryPolicy PAUSES = RetryPolicy.STEADY.doublingTo(Duration.ofSeconds(32));

    /** A session that has lasted this long has not failed. */
    private static final long STABLE_NS = TimeUnit.MINUTES.toNanos(1);

    private final LongSupplier clockNs;
    private int failures;
    private long startedNs;

    SessionBackoff(LongSupplier clockNs) {
        this.clockNs = clockNs;
    }

    /** Notes the start of a session, or throws if it is too early for one. */
    void start() throws IOException {
        long nowNs = clockNs.getAsLong();
        if (failures > FREE_FAILURES
                && nowNs - startedNs < PAUSES.delay(failures - FREE_FAILURES).toNanos()) {
            throw new IOException("its copy on this host cannot be read, or its worker keeps closing the connection");
        }
        startedNs = nowNs;
    }

    /** Notes that a session has ended by itself. */
    void ended() {
        failures = clockNs.getAsLong() - startedNs < STABLE_NS ? failures + 1 : 0;
    }

    /** Lets the next session start at once, because a command has used the disk. */
    void reset() {
        failures = 0;
    }
}
