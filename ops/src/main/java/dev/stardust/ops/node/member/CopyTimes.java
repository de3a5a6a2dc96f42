package dev.stardust.ops.node.member;

import dev.stardust.vm.state.CopyEntry;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Decides when a host starts to re-replicate its chunks. It is a pure state machine; times are milliseconds of a
 * monotonic clock.
 */
public final class CopyTimes {
    /** The delay after a membership change, because hosts often join in quick succession. */
    static final long AFTER_CHANGE_MS = 10_000;

    /** The delay after the loss of a host, long enough for a reboot. */
    static final long AFTER_LOSS_MS = 300_000;

    static final long AFTER_FAILURE_MS = 60_000;

    /** Hosts that have been alive at any time since the last pass started. */
    private final Set<String> lived = ConcurrentHashMap.newKeySet();

    private CopyEntry seen;
    private long dueMs;

    /** Records that a host is alive, however briefly. Thread safe. */
    public void lives(String host) {
        lived.add(host);
    }

    /**
     * Returns the part of this host's reported progress that is still valid. A pass that skipped a host is void once
     * that host has returned, even if it is down again: it may have received one of the two replicas of newer chunks.
     */
    public CopyEntry standing(CopyEntry told, CopyEntry due) {
        told.away().stream().filter(host -> !due.away().contains(host)).forEach(lived::add);
        return told.away().stream().anyMatch(lived::contains)
                ? new CopyEntry(told.epoch(), told.away(), 0, told.problem(), told.disabled())
                : told;
    }

    /** Returns whether a host that the last pass skipped has returned and is down again. */
    boolean cameAndWent(CopyEntry told, CopyEntry due) {
        return told.away().stream()
                .anyMatch(host -> lived.contains(host) && due.away().contains(host));
    }

    /**
     * Returns whether a pass should start now.
     *
     * @param told the progress that this host reported last
     * @param due the replication target for the current ring and live hosts
     */
    public boolean begins(CopyEntry told, CopyEntry due, long nowMs) {
        if (!due.equals(seen)) {
            long nextMs = nowMs + (told.away().containsAll(due.away()) ? AFTER_CHANGE_MS : AFTER_LOSS_MS);
            // A flapping host must not postpone re-replication for another host that stays down.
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

    /** Records that a pass has finished. If replication is still incomplete, the pass is retried after a delay. */
    public void ended(long nowMs) {
        dueMs = nowMs + AFTER_FAILURE_MS;
    }
}
