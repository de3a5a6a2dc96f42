package dev.stardust.hypervisor.ratelimit;

/**
 * A token bucket for rate limiting. It stores only the time at which the consumed tokens will have been refilled, so it
 * needs no periodic refill. A request larger than the bucket waits until the bucket is full and then goes into debt.
 * Every request is therefore served eventually, and the long-term rate holds. Not thread-safe.
 */
final class TokenBucket {
    private static final long SECOND_NS = 1_000_000_000;

    /** The maximum debt that one request can cause. */
    private static final long MAX_COST_NS = Rate.DAY_SECONDS * SECOND_NS;

    private final Rate rate;
    private final long burstNs;
    private long oneTime;
    private long paidAtNs;

    /** A full bucket. */
    TokenBucket(Rate rate, long nowNs) {
        this.rate = rate;
        burstNs = rate.limits() ? costNs(rate.burst()) : 0;
        oneTime = rate.oneTimeBurst();
        paidAtNs = nowNs;
    }

    /** How long to wait before that many tokens can be taken; 0 if they can be taken now. */
    long waitNs(long nowNs, long tokens) {
        if (!rate.limits() || tokens <= oneTime) {
            return 0;
        }
        long costNs = Math.min(costNs(tokens - oneTime), burstNs);
        return Math.max(0, owedNs(nowNs) + costNs - burstNs);
    }

    /** Takes tokens. Call only after {@link #waitNs} has returned 0 for them. */
    void take(long nowNs, long tokens) {
        if (rate.limits()) {
            long free = Math.min(oneTime, tokens);
            oneTime -= free;
            paidAtNs = nowNs + owedNs(nowNs) + costNs(tokens - free);
        }
    }

    private long owedNs(long nowNs) {
        return Math.max(0, paidAtNs - nowNs);
    }

    /** Returns the time to refill this many tokens, rounded up. */
    private long costNs(long tokens) {
        long perSecond = rate.perSecond();
        long seconds = tokens / perSecond;
        if (seconds >= Rate.DAY_SECONDS) {
            return MAX_COST_NS;
        }
        long restNs = (tokens % perSecond * SECOND_NS + perSecond - 1) / perSecond;
        return seconds * SECOND_NS + restNs;
    }
}
