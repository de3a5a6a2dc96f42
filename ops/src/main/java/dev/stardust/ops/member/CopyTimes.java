package dev.stardust.ops.member;

import dev.stardust.vm.catalog.CopyEntry;

/** When a host gives out copies, as a plain state machine; times are milliseconds of a clock that never goes back. */
public final class CopyTimes {
    /** Hosts often join one after the other. */
    static final long AFTER_CHANGE_MS = 10_000;

    /** A host that only restarts is back by then. */
    static final long AFTER_LOSS_MS = 300_000;

    static final long AFTER_FAILURE_MS = 60_000;

    private CopyEntry seen;
    private long dueMs;

    /**
     * Whether to begin now.
     *
     * @param told what this host has said last
     * @param due what is to be done as things are
     */
    public boolean begins(CopyEntry told, CopyEntry due, long nowMs) {
        if (!due.equals(seen)) {
            long nextMs = nowMs + (told.away().containsAll(due.away()) ? AFTER_CHANGE_MS : AFTER_LOSS_MS);
            // One host that comes and goes must not put off the copies of another that stays away.
            boolean staysAway = seen != null
                    && seen.away().stream()
                            .anyMatch(host ->
                                    due.away().contains(host) && !told.away().contains(host));
            dueMs = staysAway ? Math.min(dueMs, nextMs) : nextMs;
            seen = due;
        }
        return told.percentOf(due) < 100 && nowMs >= dueMs;
    }

    /** It has ended; should that not have done it, it is tried again. */
    public void ended(long nowMs) {
        dueMs = nowMs + AFTER_FAILURE_MS;
    }
}
