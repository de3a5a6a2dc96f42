package dev.stardust.chaos.simulation;

/** A bug that is injected on purpose, to prove that the simulation detects it. */
public enum Bug {
    NONE,
    /** The registry takes a volume's writes from whoever sends them. */
    NO_EPOCH_CHECK,
    /** The leader ends leases before their time. */
    EARLY_START,
    /** A host acknowledges a write that it has not synced. */
    LOST_FSYNC,
    /** A host starts a VM by what it knew last. */
    NO_PERMIT,
    /** Timers are not set. */
    NO_FENCE,
    /** A host deletes a shard as soon as the ring gives it to others. */
    EARLY_DELETE,
    /** A host that is away is removed whether or not others have its chunks. */
    NO_COPY_CHECK
}
