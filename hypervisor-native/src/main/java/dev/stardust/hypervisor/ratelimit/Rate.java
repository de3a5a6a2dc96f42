package dev.stardust.hypervisor.ratelimit;

/**
 * The parameters of a token bucket that limits bytes or operations per second. The bucket holds {@code burst} tokens,
 * starts full and refills at a steady rate. In Firecracker's terms, the bucket size is the burst and the refill time is
 * the burst divided by the rate.
 *
 * @param perSecond the refill rate, 1 to {@value #MAX_PER_SECOND}; 0 for no limit
 * @param burst the bucket size: at least 1, and at most one day's refill
 * @param oneTimeBurst additional initial tokens that are never refilled
 */
public record Rate(long perSecond, long burst, long oneTimeBurst) {
    /** The highest allowed rate. */
    public static final long MAX_PER_SECOND = 8_000_000_000L;

    /** No limit at all. */
    public static final Rate UNLIMITED = new Rate(0, 0, 0);

    static final long DAY_SECONDS = 86_400;

    public Rate {
        if (perSecond < 0 || perSecond > MAX_PER_SECOND) {
            throw new IllegalArgumentException("invalid rate limit of " + perSecond + " per second: use 1 to "
                    + MAX_PER_SECOND + ", or 0 for no limit");
        }
        if (perSecond > 0 && (burst < 1 || burst > perSecond * DAY_SECONDS)) {
            throw new IllegalArgumentException("invalid burst of " + burst + " for a rate limit of " + perSecond
                    + " per second: use 1 to " + perSecond * DAY_SECONDS + " (one day at that rate)");
        }
        if (oneTimeBurst < 0) {
            throw new IllegalArgumentException("a one-time burst of " + oneTimeBurst + " is negative");
        }
    }

    /** Returns a rate with a burst of one second. */
    public static Rate perSecond(long perSecond) {
        return new Rate(perSecond, perSecond, 0);
    }

    boolean limits() {
        return perSecond > 0;
    }
}
