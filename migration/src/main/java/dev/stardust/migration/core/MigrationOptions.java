package dev.stardust.migration.core;

import java.util.concurrent.TimeUnit;

/**
 * The user's options for one live migration. A value of 0 selects the default.
 *
 * @param downtimeMs the longest time for which the guest may be paused
 * @param timeoutS the timeout for the whole migration
 * @param mibPerSecond the bandwidth limit while the guest runs
 * @param postCopy whether the guest may resume on the target before all its pages have arrived
 */
public record MigrationOptions(int downtimeMs, int timeoutS, int mibPerSecond, boolean postCopy) {
    /** The largest allowed timeout. */
    public static final int LONGEST_S = 86_400;

    /** All defaults. */
    public static final MigrationOptions USUAL = new MigrationOptions(0, 0, 0);

    /** Creates options without post-copy. */
    public MigrationOptions(int downtimeMs, int timeoutS, int mibPerSecond) {
        this(downtimeMs, timeoutS, mibPerSecond, false);
    }

    /** Returns the {@code usual} limits with these options applied. */
    public MigrationLimits over(MigrationLimits usual) {
        long limitMs = downtimeMs == 0 ? usual.downtimeLimitMs() : downtimeMs;
        return usual.with(
                timeoutS == 0 ? usual.totalTimeoutMs() : TimeUnit.SECONDS.toMillis(timeoutS),
                Math.min(usual.downtimeGoalMs(), limitMs),
                limitMs);
    }
}
