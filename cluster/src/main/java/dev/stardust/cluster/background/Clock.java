package dev.stardust.cluster.background;

import java.util.concurrent.Future;

/** The source of time of a {@link Background}. Tests inject one that they advance by hand. */
interface Clock {
    /** Returns the time on a monotonic scale. */
    long nowNs();

    /** Calls {@code alarm}, which must not block, after the delay. Cancelling the result releases the alarm. */
    Future<?> after(long delayNs, Runnable alarm);
}
