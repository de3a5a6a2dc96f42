package dev.stardust.migration.core;

import java.util.List;

/**
 * Decides after each pre-copy round of a live migration whether to copy another round, throttle the guest, pause it for
 * the final round, or give up.
 */
public final class Convergence {
    /** The assumed time per page until a round has been measured: 100 MB/s. */
    private static final double DEFAULT_MICROS_PER_PAGE = 41;

    /** A round counts as progress if it leaves fewer dirty pages than this fraction of the best earlier round. */
    private static final double PROGRESS = 0.9;

    /**
     * The throttling levels, in percent, for a guest that does not converge. Each round without progress advances one
     * level.
     */
    private static final List<Integer> STEPS = List.of(50, 75, 90, 97);

    private static final int LONGEST_HOLD_MS = 100;
    private static final int NEGLIGIBLE_DIVISOR = 4;

    private final MigrationLimits limits;

    public Convergence(MigrationLimits limits) {
        this.limits = limits;
    }

    /** The step that follows a round. */
    public enum Step {
        CONTINUE,
        FINAL,
        GIVE_UP
    }

    /**
     * A decision and its basis.
     *
     * @param estimateMs the estimated downtime if the guest were paused now
     * @param reason why there are no more rounds; empty for {@code CONTINUE}
     * @param slowing the throttling in the next round; null for none
     */
    public record Decision(Step step, long estimateMs, String reason, Slowing slowing) {
        /** Creates a decision without throttling. */
        public Decision(Step step, long estimateMs, String reason) {
            this(step, estimateMs, reason, null);
        }
    }

    /**
     * Decides what follows the latest round.
     *
     * @param rounds all rounds so far, at least one
     */
    public Decision decide(List<RoundStats> rounds) {
        long estimateMs = estimateMs(rounds);
        if (estimateMs <= limits.downtimeGoalMs()) {
            return isStillShrinking(rounds, estimateMs)
                    ? new Decision(Step.CONTINUE, estimateMs, "")
                    : new Decision(Step.FINAL, estimateMs, "the remaining pages can be sent within the downtime goal");
        }
        int steps = steps(rounds);
        String stalled = "no progress in " + limits.stalledRounds() + " rounds";
        if (estimateMs <= limits.downtimeLimitMs()) {
            if (rounds.size() >= limits.maxRounds()) {
                return new Decision(Step.FINAL, estimateMs, "round limit " + limits.maxRounds() + " reached");
            }
            if (steps > 0 || withoutProgress(rounds) >= limits.stalledRounds()) {
                return new Decision(Step.FINAL, estimateMs, stalled);
            }
        }
        if (steps == 0) {
            return new Decision(Step.CONTINUE, estimateMs, "");
        }
        if (steps <= STEPS.size()) {
            int holdMs = (int) Math.max(1, Math.min(LONGEST_HOLD_MS, limits.downtimeLimitMs() / 2));
            return new Decision(Step.CONTINUE, estimateMs, "", new Slowing(STEPS.get(steps - 1), holdMs));
        }
        return new Decision(
                Step.GIVE_UP,
                estimateMs,
                "not converging: " + stalled
                        + ", even with the guest throttled, and the guest would be paused for about " + estimateMs
                        + " ms, more than the limit of "
                        + limits.downtimeLimitMs()
                        + " ms. Raise --max-downtime (or --downtime-limit-ms of the source node), or lower the"
                        + " guest's write rate");
    }

    /** Whether one more short round would probably halve a pause that is still noticeable. */
    private boolean isStillShrinking(List<RoundStats> rounds, long estimateMs) {
        int made = rounds.size();
        return made > 1
                && made < limits.maxRounds()
                && estimateMs > limits.downtimeGoalMs() / NEGLIGIBLE_DIVISOR
                && 2 * rounds.get(made - 1).dirtyPages() < rounds.get(made - 2).dirtyPages()
                && steps(rounds) == 0;
    }

    /** Returns how many of these rounds called for more throttling. */
    private int steps(List<RoundStats> rounds) {
        int steps = 0;
        for (int made = 1; made <= rounds.size(); made++) {
            List<RoundStats> then = rounds.subList(0, made);
            boolean stalled = withoutProgress(then) >= (steps == 0 ? limits.stalledRounds() : 1);
            steps += stalled && estimateMs(then) > limits.downtimeLimitMs() ? 1 : 0;
        }
        return steps;
    }

    private static long estimateMs(List<RoundStats> rounds) {
        double microsPerPage = DEFAULT_MICROS_PER_PAGE;
        for (RoundStats round : rounds) {
            long sent = round.sentPages() + round.diskBlocks();
            double measured = (double) round.micros() / Math.max(1, sent);
            // A round with few pages mostly measures its fixed cost, which is only an upper bound.
            microsPerPage = sent >= 64 ? measured : sent > 0 ? Math.min(microsPerPage, measured) : microsPerPage;
        }
        return Math.round(rounds.get(rounds.size() - 1).dirtyPages() * microsPerPage / 1000);
    }

    private static int withoutProgress(List<RoundStats> rounds) {
        long least = Long.MAX_VALUE;
        int without = 0;
        for (RoundStats round : rounds) {
            without = round.dirtyPages() < least * PROGRESS ? 0 : without + 1;
            least = Math.min(least, round.dirtyPages());
        }
        return without;
    }
}
