package dev.stardust.migration.core;

import dev.stardust.migration.core.Effect.Outcome;
import dev.stardust.migration.core.WorkerCommand.DiscardSource;
import dev.stardust.migration.core.WorkerCommand.ResumeSource;
import dev.stardust.vm.state.Placement;
import java.util.Optional;

/**
 * The part of the migration source's state machine that finishes an attempt once the cluster state or the target has
 * decided its outcome. It resumes or discards the source's copy of the VM.
 */
abstract sealed class SourceCompletion extends MigrationCore permits MigrationSourceCore {
    static final String ASK_TIMER = "ask";

    final String self;
    final boolean recovering;
    private final String vm;

    /** Null only while a restarted node queries its worker. */
    Attempt attempt;

    /** The last value read from {@code migrations/VM}. */
    Optional<MigrationRecord> record = Optional.empty();

    /** Why the attempt is being aborted; empty otherwise. */
    String abortReason = "";

    /** Why the local copy was lost; empty unless it was. */
    String lostReason = "";

    /** Whether the record was read again after the VM was seen to have left the target. */
    private boolean reread;

    private Outcome discardOutcome = Outcome.MOVED;
    private String discardReason = "";

    SourceCompletion(String self, String vm, Attempt attempt, MigrationLimits limits, MigrationPhase phase) {
        super(limits, phase);
        this.self = self;
        this.vm = vm;
        this.attempt = attempt;
        this.recovering = phase == MigrationPhase.RECOVERING;
    }

    @Override
    final String vm() {
        return vm;
    }

    final boolean isOpen(Optional<MigrationRecord> seen) {
        return isMine(seen) && seen.get().state() == MigrationRecord.State.OPEN;
    }

    final boolean isMine(Optional<MigrationRecord> seen) {
        return attempt != null && seen.isPresent() && seen.get().attempt().equals(attempt);
    }

    /** Takes the attempt from the record, for a copy whose tag was lost with its worker. */
    final void adoptRecord() {
        if (attempt == null
                && record.isPresent()
                && record.get().attempt().source().equals(self)) {
            attempt = record.get().attempt();
        }
    }

    /** Handles a closed attempt. The placement, read after the record, shows the outcome. */
    final void afterClosed() {
        if (isMine(record) && record.get().state() == MigrationRecord.State.COMMITTED && !recovering) {
            awaitTarget();
        } else if (phase() == MigrationPhase.COMMITTING) {
            enter(MigrationPhase.ABORTING, "the migration was aborted by the target or by another node");
            readPlacement();
        } else {
            readPlacement();
        }
    }

    final void settle(Optional<Placement> placement) {
        boolean replaced = placement.isPresent()
                && placement.get().epoch() > attempt.epoch() + 1
                && phase() != MigrationPhase.TAKING_BACK;
        boolean committed = isMine(record) && record.get().state() == MigrationRecord.State.COMMITTED;
        if (placement.isEmpty()) {
            discard(Outcome.ABORTED, "VM " + vm + " was removed");
        } else if (replaced && committed && !reread) {
            reread = true;
            enter(MigrationPhase.ABORTING, "");
            readRecord();
        } else if (replaced
                && (record.isEmpty() || (committed && placement.get().host().equals(self)))) {
            // A failover deletes the record. The guest may have run on the target, so this copy is outdated.
            discard(Outcome.LOST, "target host " + attempt.target() + " was lost, and the VM has failed over");
        } else if (placement.get().host().equals(self)) {
            resumeHere(placement.get().epoch());
        } else if (placement.get().equals(committedPlacement()) && isMine(record)) {
            awaitTarget();
        } else {
            // A host can only pass the VM on after it has run it.
            discard(Outcome.MOVED, "VM " + vm + " is now on " + placement.get().host());
        }
    }

    final Placement committedPlacement() {
        return new Placement(attempt.target(), attempt.epoch() + 1);
    }

    /** Resumes the guest, after the cluster state has confirmed that this host owns the VM. */
    final void resumeHere(long epoch) {
        if (epoch > attempt.epoch() && phase() != MigrationPhase.TAKING_BACK) {
            enter(MigrationPhase.TAKING_BACK, "");
        } else if (epoch == attempt.epoch() && phase() != MigrationPhase.ABORTING) {
            enter(MigrationPhase.ABORTING, abortReason);
        }
        if (lostReason.isEmpty()) {
            worker(new ResumeSource(attempt, epoch));
        } else {
            lost();
        }
    }

    final void lost() {
        tell(attempt.target(), new PeerMessage.Aborted(attempt, lostReason));
        finish(MigrationPhase.FAILED, Outcome.LOST, lostReason);
    }

    final void awaitTarget() {
        enter(MigrationPhase.RESUMING, "");
        setTimer(ASK_TIMER, limits.askMs());
        if (recovering) {
            tell(attempt.target(), new PeerMessage.Ask(attempt));
        }
    }

    final void discard(Outcome outcome, String reason) {
        dropTxn();
        discardOutcome = outcome;
        discardReason = reason;
        enter(MigrationPhase.DISCARDING, reason);
        if (lostReason.isEmpty()) {
            worker(new DiscardSource(attempt));
        } else {
            discarded();
        }
    }

    final void discarded() {
        finish(
                discardOutcome == Outcome.MOVED ? MigrationPhase.DONE : MigrationPhase.FAILED,
                discardOutcome,
                discardReason);
    }

    final void targetLost(PeerMessage.Gone gone) {
        if (gone.started()) {
            discard(
                    Outcome.LOST,
                    "target host " + attempt.target() + " lost the guest after starting it: " + gone.reason());
        } else if (!lostReason.isEmpty()) {
            discard(Outcome.LOST, lostReason + ", and " + attempt.target() + " lost its copy: " + gone.reason());
        } else {
            dropTxn();
            abortReason = gone.reason();
            enter(MigrationPhase.TAKING_BACK, gone.reason());
            readPlacement();
        }
    }

    /** Whether the attempt is open as far as this side knows, so that an abort may still win. */
    final boolean mayAbort() {
        return switch (phase()) {
            case PREPARING, ROUNDS, PAUSING, FINAL, COMMITTING -> true;
            default -> false;
        };
    }

    /** Whether everything may have been sent, so that the target may have committed. */
    final boolean committedOrMayBe() {
        return switch (phase()) {
            case PAUSING, FINAL, COMMITTING, ABORTING, RESUMING -> true;
            default -> false;
        };
    }
}
