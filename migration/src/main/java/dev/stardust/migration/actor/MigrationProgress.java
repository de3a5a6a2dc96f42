package dev.stardust.migration.actor;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.migration.core.RoundSoFar;
import dev.stardust.migration.core.RoundStats;
import java.util.List;

/**
 * How far a migration is, for the user.
 *
 * @param known whether the asked host knows of the attempt
 * @param phase name of a {@code MigrationPhase}
 * @param detail why it is there, may be empty
 * @param outcome name of an {@code Effect.Outcome}, empty while it goes on
 * @param rounds rounds so far
 * @param last whether the last of {@code rounds} was the one with the guest paused
 * @param totalMs since it began, until it ended
 * @param pausedUs how long the guest stood still, as the source's host saw it; 0 while it was not paused
 * @param estimateMs how long it would stand still after the last round
 * @param slowedPercent by how much its guest is slowed, or was in the end
 * @param going the round after {@code rounds}; null unless it is being sent, and was looked at
 */
public record MigrationProgress(
        boolean known,
        String phase,
        String detail,
        String outcome,
        List<RoundStats> rounds,
        boolean last,
        long totalMs,
        long pausedUs,
        long estimateMs,
        int slowedPercent,
        RoundSoFar going)
        implements ClusterMessage {
    static final MigrationProgress UNKNOWN =
            new MigrationProgress(false, "", "this host knows nothing of it", "", List.of(), false, 0, 0);

    public MigrationProgress {
        rounds = List.copyOf(rounds);
    }

    /** One between two rounds. */
    public MigrationProgress(
            boolean known,
            String phase,
            String detail,
            String outcome,
            List<RoundStats> rounds,
            boolean last,
            long totalMs,
            long pausedUs,
            long estimateMs,
            int slowedPercent) {
        this(known, phase, detail, outcome, rounds, last, totalMs, pausedUs, estimateMs, slowedPercent, null);
    }

    /** One whose guest is not slowed. */
    public MigrationProgress(
            boolean known,
            String phase,
            String detail,
            String outcome,
            List<RoundStats> rounds,
            boolean last,
            long totalMs,
            long pausedUs,
            long estimateMs) {
        this(known, phase, detail, outcome, rounds, last, totalMs, pausedUs, estimateMs, 0);
    }

    /** One without an estimate. */
    public MigrationProgress(
            boolean known,
            String phase,
            String detail,
            String outcome,
            List<RoundStats> rounds,
            boolean last,
            long totalMs,
            long pausedUs) {
        this(known, phase, detail, outcome, rounds, last, totalMs, pausedUs, 0);
    }

    /** Whether nothing more will happen. */
    public boolean ended() {
        return !outcome.isEmpty();
    }
}
