package dev.stardust.migration.core;

/**
 * A message between the source and the target of a live migration. Messages may be lost, delayed, duplicated or
 * reordered, so each one is either a prompt to check the state or a fact that stays true.
 */
public sealed interface PeerMessage {
    Attempt attempt();

    /**
     * From the source: an {@link Offer} will probably follow, so the target may prepare while the attempt is being
     * opened.
     */
    record Announce(Attempt attempt, String spec) implements PeerMessage {}

    /** From the source: prepare to receive the VM. The state machines do not parse {@code spec}. */
    record Offer(Attempt attempt, String spec) implements PeerMessage {}

    /** From the target: it is prepared, and {@code session} describes how to connect to its stream. */
    record Accepted(Attempt attempt, String session) implements PeerMessage {}

    /** From the target: it refuses the VM. */
    record Refused(Attempt attempt, String reason) implements PeerMessage {}

    /** A heartbeat from either side. A target that reports {@code RESUMING} is running the guest. */
    record Beat(Attempt attempt, MigrationPhase phase) implements PeerMessage {}

    /** From the source: a request for the state of the guest. */
    record Ask(Attempt attempt) implements PeerMessage {}

    /** From the target: the commit applied and the guest was started. */
    record Running(Attempt attempt) implements PeerMessage {}

    /**
     * From the target: the commit applied, but the target has no copy.
     *
     * @param started whether the guest was or may have been started; if not, the source may take the VM back
     */
    record Gone(Attempt attempt, boolean started, String reason) implements PeerMessage {}

    /**
     * From either side: the attempt is aborted. From a source that has handed the guest over, it is a request to abort.
     */
    record Aborted(Attempt attempt, String reason) implements PeerMessage {}
}
