package dev.stardust.chaos.simulation.mirror;

/** A violation of one safety rule, planted in the simulated environment, which the simulation must detect. */
public enum MirrorFlaw {
    NONE,
    /** The cluster state accepts a change of an entry that has changed meanwhile. */
    UNCONDITIONAL_CHANGE,
    /** A standby responds to a flush without a sync. */
    NO_STANDBY_SYNC,
    /** A standby accepts a primary of an older generation. */
    FORGOTTEN_PROMISE,
    /** A primary stops waiting for a standby before the removal has committed. */
    EARLY_REMOVAL,
    /** A copy stays in use after a failed sync. */
    IGNORED_SYNC_FAILURE,
    /** A stale copy is promoted. */
    STALE_PROMOTION,
    /** A promoted copy keeps following the former primary. */
    NO_FENCING,
    /** Dirty regions are not synced before the write. */
    VOLATILE_DIRTY_REGIONS,
    /** A repair ignores the standby's own dirty regions. */
    ONE_BITMAP,
    /** An in-sync standby is not reconciled after a crash. */
    NO_RECONCILIATION,
    /** A primary takes a proposal that has timed out for rejected. */
    ABANDONED_PROPOSAL,
    /** Without an in-sync copy, a host continues with any copy. */
    NO_WAIT_FOR_OPERATOR,
    /** A standby takes part before it has the chunks of its origin. */
    MISSING_ORIGIN,
    /** A rewound cluster state is trusted without the copies' own records. */
    TRUSTED_REWIND,
    /** A newer copy that returns after a recovery is deleted. */
    DISCARDED_FORK
}
