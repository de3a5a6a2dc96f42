package dev.stardust.scheduler.pressure;

/** A step that a host takes against memory pressure, or to undo such a step. */
enum Action {
    DROP_HOST_CACHES(1, 10_000, 10_000),
    DROP_GUEST_CACHE(4, 120_000, 30_000),
    INFLATE(4, 0, 30_000),
    MOVE(1, 30_000, 10_000),
    SLEEP_IDLE(2, 0, 30_000),
    /** Holds a guest back until its pause, sleep or migration has taken effect. */
    THROTTLE(Integer.MAX_VALUE, 0, 1_000),
    PAUSE(Integer.MAX_VALUE, 0, 1_000),
    SLEEP(2, 0, 30_000),
    UNPAUSE(Integer.MAX_VALUE, 0, 1_000),
    WAKE(8, 0, 10_000),
    DEFLATE(32, 0, 5_000);

    /** The most VMs for which the action is in progress at a time. */
    final int atOnce;

    /** The time until the action is repeated for the same VM, after a success and after a failure. */
    final long repeatMs;

    final long retryMs;

    Action(int atOnce, long repeatMs, long retryMs) {
        this.atOnce = atOnce;
        this.repeatMs = repeatMs;
        this.retryMs = retryMs;
    }
}
