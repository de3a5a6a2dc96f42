package dev.stardust.cluster.kv;

import java.util.Collections;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Decides when a Raft leader steps down because its disk has stalled. Ratis commits only entries that the leader has
 * synced, and the leader's heartbeats prevent an election. Without this check, no host could renew its lease.
 */
final class LogStallCore {
    /** An action for the caller to perform. */
    sealed interface Effect {
        /** Transfer the leadership to this voter. */
        record HandOver(String voter) implements Effect {}

        /** Step down, and let the others hold an election. */
        record StepDown() implements Effect {}
    }

    /**
     * The state of the leader's log.
     *
     * @param synced the index of the last entry on the leader's disk
     * @param others that index for each other voter, by id
     */
    record Log(long term, long synced, Map<String, Long> others) {}

    private final long patienceNs;
    private Log behind;
    private long dueNs;
    private boolean asked;

    /** @param patienceMs how long the disk may make no progress on entries that the others have synced */
    LogStallCore(long patienceMs) {
        patienceNs = TimeUnit.MILLISECONDS.toNanos(patienceMs);
    }

    /** Call a few times a second. {@code leading} is empty while this peer is not the leader. */
    Optional<Effect> tick(long nowNs, Optional<Log> leading) {
        Log log = leading.filter(LogStallCore::isMajorityAhead).orElse(null);
        if (log == null || behind == null || log.term() != behind.term() || log.synced() != behind.synced()) {
            behind = log;
            dueNs = nowNs + patienceNs;
            asked = false;
            return Optional.empty();
        }
        if (nowNs - dueNs < 0) {
            return Optional.empty();
        }
        dueNs = nowNs + patienceNs / 2;
        if (asked) {
            // Ratis refuses a transfer during a membership change, and the chosen voter may have failed.
            return Optional.of(new Effect.StepDown());
        }
        asked = true;
        return Optional.of(new Effect.HandOver(Collections.max(log.others().entrySet(), Map.Entry.comparingByValue())
                .getKey()));
    }

    /** Whether a majority is ahead without this leader. Otherwise another leader would do no better. */
    private static boolean isMajorityAhead(Log log) {
        long ahead = log.others().values().stream()
                .filter(synced -> synced > log.synced())
                .count();
        return ahead > (log.others().size() + 1) / 2;
    }
}
