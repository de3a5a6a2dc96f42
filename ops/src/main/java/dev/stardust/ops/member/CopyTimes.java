package dev.stardust.ops.member;

import dev.stardust.vm.catalog.CopyEntry;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** When a host gives out copies, as a plain state machine; times are milliseconds of a clock that never goes back. */
public final class CopyTimes {
    /** Hosts often join one after the other. */
    static final long AFTER_CHANGE_MS = 10_000;

    /** A host that only restarts is back by then. */
    static final long AFTER_LOSS_MS = 300_000;

    static final long AFTER_FAILURE_MS = 60_000;

    /** Hosts that have lived at some time since the last pass began. */
    private final Set<String> lived = ConcurrentHashMap.newKeySet();

    private CopyEntry seen;
    private long dueMs;

    /** That host lives, be it for a moment. For any thread. */
    public void lives(String host) {
        lived.add(host);
    }

    /**
     * What still holds of what this host has said. A pass that left a host out is void once that has been back, also if it is
     * away again: it may have been given one of the two copies of what came meanwhile.
     */
    public CopyEntry standing(CopyEntry told, CopyEntry due) {
        told.away().stream().filter(host -> !due.away().contains(host)).forEach(lived::add);
        return told.away().stream().anyMatch(lived::contains) ? told.at(0, told.problem()) : told;
    }

    /** Whether a host that the last pass left out has been back, and is away again. */
    boolean cameAndWent(CopyEntry told, CopyEntry due) {
        return told.away().stream()
                .anyMatch(host -> lived.contains(host) && due.away().contains(host));
    }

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
        boolean begins = standing(told, due).percentOf(due) < 100 && nowMs >= dueMs;
        if (begins) {
            lived.clear();
        }
        return begins;
    }

    /** It has ended; should that not have done it, it is tried again. */
    public void ended(long nowMs) {
        dueMs = nowMs + AFTER_FAILURE_MS;
    }
}
