package dev.stardust.migration.core;

/**
 * The timeouts, retry intervals and convergence limits of a live migration.
 *
 * @param offerResendMs the interval at which the source repeats an unanswered offer
 * @param beatMs the heartbeat interval of both sides
 * @param peerSilentMs how long a side waits without a message from the other before it proposes an abort
 * @param finalTimeoutMs the timeout for pausing the guest and sending the last pages
 * @param commitTimeoutMs how long the paused source waits for the commit before it cancels the attempt
 * @param pollMs the interval at which the waiting source reads the cluster state
 * @param askMs the interval at which the source asks the target, after the commit, whether the guest runs
 * @param retryMs the delay before a transaction, a read or a worker command is retried
 * @param totalTimeoutMs the timeout for everything up to the commit
 * @param maxRounds after this many rounds, the guest is paused as soon as the downtime limit allows it
 * @param stalledRounds the number of consecutive rounds without progress after which the migration counts as
 *     stalled
 * @param downtimeGoalMs the guest is paused once the estimated downtime is at most this, unless rounds still halve
 *     the estimate
 * @param downtimeLimitMs when the rounds stall or are used up, the guest is paused if the estimated downtime is at
 *     most this; otherwise it is throttled
 */
public record MigrationLimits(
        long offerResendMs,
        long beatMs,
        long peerSilentMs,
        long finalTimeoutMs,
        long commitTimeoutMs,
        long pollMs,
        long askMs,
        long retryMs,
        long totalTimeoutMs,
        int maxRounds,
        int stalledRounds,
        long downtimeGoalMs,
        long downtimeLimitMs) {

    /** The {@code totalTimeoutMs} of a migration that may take as long as it makes progress. */
    public static final long NO_TIMEOUT = Long.MAX_VALUE;

    public MigrationLimits {
        requirePositive("offerResendMs", offerResendMs);
        requirePositive("beatMs", beatMs);
        requirePositive("peerSilentMs", peerSilentMs);
        requirePositive("finalTimeoutMs", finalTimeoutMs);
        requirePositive("commitTimeoutMs", commitTimeoutMs);
        requirePositive("pollMs", pollMs);
        requirePositive("askMs", askMs);
        requirePositive("retryMs", retryMs);
        requirePositive("totalTimeoutMs", totalTimeoutMs);
        requirePositive("maxRounds", maxRounds);
        requirePositive("stalledRounds", stalledRounds);
        requirePositive("downtimeGoalMs", downtimeGoalMs);
        if (downtimeLimitMs < downtimeGoalMs) {
            throw new IllegalArgumentException(
                    "downtimeLimitMs " + downtimeLimitMs + " is below downtimeGoalMs " + downtimeGoalMs);
        }
    }

    /** Returns limits that suit a busy host on a LAN. */
    public static MigrationLimits defaults() {
        return new MigrationLimits(500, 1_000, 15_000, 20_000, 10_000, 500, 500, 300, NO_TIMEOUT, 30, 3, 8, 1_000);
    }

    /** Returns a copy with a different downtime limit. */
    public MigrationLimits withDowntimeLimit(long limitMs) {
        return with(totalTimeoutMs, downtimeGoalMs, limitMs);
    }

    /** Returns a copy for a guest that is paused anyway: the last round follows the first. */
    public MigrationLimits withoutDowntimeLimit() {
        return with(totalTimeoutMs, Long.MAX_VALUE, Long.MAX_VALUE);
    }

    MigrationLimits with(long totalMs, long goalMs, long limitMs) {
        return new MigrationLimits(
                offerResendMs,
                beatMs,
                peerSilentMs,
                finalTimeoutMs,
                commitTimeoutMs,
                pollMs,
                askMs,
                retryMs,
                totalMs,
                maxRounds,
                stalledRounds,
                goalMs,
                limitMs);
    }

    private static void requirePositive(String name, long value) {
        if (value <= 0) {
            throw new IllegalArgumentException(name + " must be positive, but is " + value);
        }
    }
}
