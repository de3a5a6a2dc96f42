package dev.stardust.chaos.simulation;

/** A bug that is injected on purpose, to prove that the simulation detects it. */
public enum Bug {
    NONE,
    /** The cluster state accepts volume writes from any host, regardless of epoch. */
    NO_EPOCH_CHECK,
    /** The leader expires leases too early. */
    EARLY_START,
    /** A host acknowledges a write that it has not synced. */
    LOST_FSYNC,
    /** A host starts a VM based on its cached cluster state, without asking the leader. */
    NO_PERMIT,
    /** Fencing timers are never armed. */
    NO_FENCE,
    /** A host deletes a shard as soon as the ring assigns it to other hosts. */
    EARLY_DELETE,
    /** An unreachable host is removed without checking that other hosts have its chunks. */
    NO_COPY_CHECK
}
