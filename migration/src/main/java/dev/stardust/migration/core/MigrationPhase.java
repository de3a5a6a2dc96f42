package dev.stardust.migration.core;

/**
 * The phase of a live migration, as the user sees it. Source and target share this list, but some phases occur on only
 * one side.
 */
public enum MigrationPhase {
    /** After a node restart, the cluster state and the worker are queried for the state of an attempt. */
    RECOVERING,
    /** The source records the attempt as open in the cluster state, and the target checks that record. */
    OPENING,
    /** The target fetches base and disk chunks and creates the incoming machine. */
    PREPARING,
    /** The guest runs; rounds of dirty pages and disk blocks go to the target. */
    ROUNDS,
    /** The source stops the vCPUs and drains the devices. */
    PAUSING,
    /** The guest is paused; last pages, last disk blocks and the device state go to the target. */
    FINAL,
    /**
     * The target has applied and synced everything and proposes the commit, usually with the guest already running. The
     * source waits for the commit.
     */
    COMMITTING,
    /** The commit applied. The target resumes the guest, and the source waits for its confirmation. */
    RESUMING,
    /** The commit applied, but the target lost the guest before it ran. The source takes the VM back. */
    TAKING_BACK,
    /** The abort is being proposed, or has applied and the guest is being resumed on the source. */
    ABORTING,
    /** A copy that is no longer needed is destroyed: the source's after a move, the target's after an abort. */
    DISCARDING,
    /** The VM runs on the target. */
    DONE,
    /** The VM stayed on, or came back to, the source. */
    ABORTED,
    /** The VM was lost with a host or a worker. */
    FAILED;
}
