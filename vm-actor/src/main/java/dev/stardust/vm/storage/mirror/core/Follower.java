package dev.stardust.vm.storage.mirror.core;

import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.worker.mirror.MirrorMessage.Regions;

/** What a primary knows about one standby. */
final class Follower {
    /** The steps of a connection. */
    enum Phase {
        OFFLINE,
        /** The standby has yet to send its regions. */
        GREETING,
        /** The source has yet to send its regions. */
        SURVEYING,
        COMPARING,
        /** The standby is equal to the primary copy at the end of its stream. */
        LIVE
    }

    /** The start of a wait that has not begun. */
    static final long NEVER = Long.MAX_VALUE;

    final StallBackoff backoff = new StallBackoff();
    Copy copy;
    Phase phase = Phase.OFFLINE;

    /** Identifies the current connection, and tags the requests for it. */
    int link;

    /** Whether every written region must be compared. */
    boolean full;

    /** Whether every flush waits for this copy until the entry changes, although it is not listed as in sync. */
    boolean joining;

    Regions regions;
    Comparison comparison;

    long syncedId = -1;
    long syncedGeneration;
    long sentBytes;
    long releasedBytes;

    /** The requests that the standby has not responded to. */
    int unanswered;

    /** When the standby last responded, or began to owe a response. */
    long progressMs;

    /** When the standby had last caught up. */
    long behindSinceMs;

    /** Since when the oldest unconfirmed flush has waited for this standby, over any number of connections. */
    long blocksFlushSinceMs = NEVER;

    /** When the standby's backlog filled the window. That wait ends once it has released {@link #unblocksAtBytes}. */
    long blocksWritesSinceMs = NEVER;

    long unblocksAtBytes;

    long reconnectMs;
    int failures;

    Follower(Copy copy, long nowMs) {
        this.copy = copy;
        behindSinceMs = nowMs;
        reconnectMs = nowMs;
    }

    /** Whether the copy has every write that is acknowledged in the current generation. */
    boolean counts() {
        return copy.inSync() || joining;
    }

    boolean isLive() {
        return phase == Phase.LIVE;
    }

    /** Whether the standby has accepted this primary. */
    boolean isConnected() {
        return phase.compareTo(Phase.SURVEYING) >= 0;
    }

    boolean getsWrites() {
        return phase.compareTo(Phase.COMPARING) >= 0;
    }

    /** Whether the standby has been equal to the primary copy and has synced, on this connection. */
    boolean hasCaughtUp() {
        return isLive() && syncedId >= 0;
    }

    long backlogBytes() {
        return sentBytes - releasedBytes;
    }

    /** Whether the guest has waited this long for the standby. */
    boolean hasBlocked(long durationMs, long nowMs) {
        return Math.min(blocksFlushSinceMs, blocksWritesSinceMs) <= nowMs - durationMs;
    }

    void reset(long nowMs) {
        behindSinceMs = hasCaughtUp() ? progressMs : behindSinceMs;
        blocksWritesSinceMs = NEVER;
        progressMs = nowMs;
        phase = Phase.OFFLINE;
        regions = null;
        comparison = null;
        syncedId = -1;
        syncedGeneration = 0;
        sentBytes = 0;
        releasedBytes = 0;
        unanswered = 0;
    }
}
