package dev.stardust.cluster.registry;

import java.util.Collections;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * When a leader gives up because its disk stalls. Ratis commits nothing that the leader itself has not synced, while the leader's
 * heartbeats keep the others from electing: no lease of any host would be renewed.
 */
final class LogStallCore {
    /** What is to be done. */
    sealed interface Effect {
        /** That voter is to stand for election at once. */
        record HandOver(String voter) implements Effect {}

        /** The others are to elect in their own time. */
        record StepDown() implements Effect {}
    }

    /**
     * A leader's log.
     *
     * @param synced index of the last entry that is on its own disk
     * @param others the same of each other voter, by its id
     */
    record Log(long term, long synced, Map<String, Long> others) {}

    private final long patienceNs;
    private Log behind;
    private long dueNs;
    private boolean asked;

    /** @param patienceMs how long its disk may make no progress with what the others have synced */
    LogStallCore(long patienceMs) {
        patienceNs = TimeUnit.MILLISECONDS.toNanos(patienceMs);
    }

    /** To be called a few times a second; with no log while this peer does not lead. */
    Optional<Effect> tick(long nowNs, Optional<Log> leading) {
        Log log = leading.filter(LogStallCore::othersDoWithoutIt).orElse(null);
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
            // Ratis hands nothing over while members change, and the heir may have failed.
            return Optional.of(new Effect.StepDown());
        }
        asked = true;
        return Optional.of(new Effect.HandOver(Collections.max(log.others().entrySet(), Map.Entry.comparingByValue())
                .getKey()));
    }

    /** Where its own disk is needed for a majority, or all are slow, another leader would do no better. */
    private static boolean othersDoWithoutIt(Log log) {
        long ahead = log.others().values().stream()
                .filter(synced -> synced > log.synced())
                .count();
        return ahead > (log.others().size() + 1) / 2;
    }
}
