package dev.stardust.scheduler.pressure;

import java.util.Set;

/**
 * A VM as {@link PressureCore} sees it.
 *
 * @param sinceMs when it entered its state, on any clock
 * @param bytes its private memory
 * @param priority VMs with a lower priority are put to sleep first
 * @param possible the actions that it supports now
 */
record Guest(String name, State state, long sinceMs, long bytes, int priority, Set<Action> possible) {
    /** A VM that a user has paused or put to sleep is not a guest here, so that it is never resumed. */
    enum State {
        RUNNING,
        MIGRATING,
        PAUSED,
        /** Put to sleep although it had work to do. */
        WAITING,
        /** Put to sleep because it was idle. */
        IDLE_ASLEEP
    }
}
