package dev.stardust.ops.workload.expiry;

import java.time.Duration;
import java.time.Instant;

/** Measures for how long this node has been the leader without interruption. Not thread-safe. */
final class LeaderTime {
    /** A longer gap between two checks means that the host was suspended, or that its clock was set. */
    private static final Duration MAX_GAP = Duration.ofSeconds(30);

    private long term = -1;
    private Instant since;
    private Instant checked;

    /** Records that this node is the leader, and returns for how long it has been. */
    Duration check(long currentTerm, Instant now) {
        if (currentTerm != term || now.isBefore(checked) || now.isAfter(checked.plus(MAX_GAP))) {
            term = currentTerm;
            since = now;
        }
        checked = now;
        return Duration.between(since, now);
    }
}
