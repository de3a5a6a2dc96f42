package dev.stardust.migration.core;

import java.util.concurrent.TimeUnit;

/**
 * What somebody asks of one migration; 0 leaves it as it usually is.
 *
 * @param downtimeMs how long the guest may stand still
 * @param timeoutS how long all may take
 * @param mibPerSecond how much is sent while the guest runs
 */
public record Terms(int downtimeMs, int timeoutS, int mibPerSecond) {
    /** No migration takes longer. */
    public static final int LONGEST_S = 86_400;

    /** Nothing is asked. */
    public static final Terms USUAL = new Terms(0, 0, 0);

    /** Those limits with these terms. */
    public MigrationLimits over(MigrationLimits usual) {
        long limitMs = downtimeMs == 0 ? usual.downtimeLimitMs() : downtimeMs;
        return usual.with(
                timeoutS == 0 ? usual.totalTimeoutMs() : TimeUnit.SECONDS.toMillis(timeoutS),
                Math.min(usual.downtimeGoalMs(), limitMs),
                limitMs);
    }
}
