package dev.stardust.migration.core;

import dev.stardust.migration.core.Effect.Outcome;
import dev.stardust.migration.core.WorkerCommand.DiscardSource;
import dev.stardust.migration.core.WorkerCommand.Inspect;
import dev.stardust.migration.core.WorkerCommand.PauseAndFinal;
import dev.stardust.migration.core.WorkerCommand.ResumeSource;
import dev.stardust.migration.core.WorkerCommand.Round;
import dev.stardust.migration.core.WorkerCommand.StartSend;
import dev.stardust.migration.core.WorkerCommand.Withdraw;
import dev.stardust.vm.state.Placement;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The state machine of a live migration's source host. It follows these rules:
 * <ul>
 * <li>A failure before the guest is handed over leads to a proposed abort. After the handover, only the target proposes
 * an abort, unless the target has died.
 * <li>The guest is resumed only after the abort is known to have applied.
 * <li>The paused copy is kept until the target confirms that it started the guest.
 * <li>The VM is taken back only after the target confirms that it never started the guest and has no copy.
 * </ul>
 */
public final class MigrationSourceCore extends SourceCompletion {
    private static final String OFFER_TIMER = "offer";
    private static final String TOTAL_TIMER = "total";
    private static final String FINAL_TIMER = "final";
    private static final String POLL_TIMER = "poll";

    private final String spec;
    private final Convergence convergence;
    private final List<RoundStats> rounds = new ArrayList<>();

    private long placementRevision;
    private long openRevision;
    private boolean openRefused;

    /** Whether the attempt is being opened from local, possibly stale reads of the cluster state. */
    private boolean usingLocalReads = true;

    private Handover handover;

    /** Whether the target may run the guest before the commit. */
    private enum Handover {
        NO,
        /** Only the worker knows. */
        UNKNOWN,
        YES
    }

    private MigrationSourceCore(
            String self, String vm, Attempt attempt, String spec, MigrationLimits limits, MigrationPhase phase) {
        super(self, vm, attempt, limits, phase);
        this.spec = spec;
        this.convergence = new Convergence(limits);
        this.handover = recovering ? Handover.UNKNOWN : Handover.NO;
    }

    /** Starts a new attempt to migrate a local VM. {@code spec} is passed to the target's worker unparsed. */
    public static MigrationSourceCore start(Attempt attempt, String spec, MigrationLimits limits) {
        return new MigrationSourceCore(attempt.source(), attempt.vm(), attempt, spec, limits, MigrationPhase.OPENING);
    }

    /** Finishes any attempt that a crashed node left unfinished on this host. */
    public static MigrationSourceCore recover(String self, String vm, MigrationLimits limits) {
        return new MigrationSourceCore(self, vm, null, "", limits, MigrationPhase.RECOVERING);
    }

    /** Returns the attempt; empty only while a restarted node is looking for it. */
    public Optional<Attempt> attempt() {
        return Optional.ofNullable(attempt);
    }

    @Override
    void begin() {
        if (recovering) {
            worker(new Inspect(vm(), ""));
        } else {
            enter(MigrationPhase.OPENING, "");
            tell(attempt.target(), new PeerMessage.Announce(attempt, spec));
            read(Placement.key(vm()), true);
        }
    }

    // ---- responses from the cluster state ----

    @Override
    void onPlacement(Optional<Placement> placement, long revision) {
        switch (phase()) {
            case OPENING -> {
                Placement expected = new Placement(self, attempt.epoch());
                if (placement.isPresent() && placement.get().equals(expected)) {
                    placementRevision = revision;
                    read(MigrationRecord.key(vm()), usingLocalReads);
                } else {
                    notOpened("VM " + vm() + " was removed or is on another host: see 'stardust ps -a'");
                }
            }
            case TAKING_BACK -> {
                if (placement.isPresent() && placement.get().equals(committedPlacement())) {
                    propose(Purpose.TAKE_BACK, MigrationTxns.takeBack(attempt, revision));
                } else {
                    settle(placement);
                }
            }
            case RESUMING -> {
                if (placement.isEmpty() || !placement.get().equals(committedPlacement())) {
                    settle(placement);
                }
            }
            case ABORTING, RECOVERING -> settle(placement);
            default -> {
                // A late response from an earlier phase.
            }
        }
    }

    @Override
    void onRecord(Optional<MigrationRecord> read, long revision) {
        record = read;
        switch (phase()) {
            case OPENING -> {
                if (openRefused) {
                    afterOpenRefused(revision);
                } else {
                    proposeOpen(revision);
                }
            }
            case COMMITTING -> {
                if (!isOpen(read)) {
                    afterClosed();
                }
            }
            case ABORTING, RECOVERING -> {
                adoptRecord();
                if (attempt == null) {
                    finish(MigrationPhase.ABORTED, Outcome.NOTHING, "this host has no migration to recover");
                } else if (isOpen(read)) {
                    // A restarted node learns the open record's revision only here.
                    openRevision = revision;
                    close();
                } else {
                    afterClosed();
                }
            }
            default -> {
                // A late response from an earlier phase.
            }
        }
    }

    @Override
    void onTxn(Purpose answered, boolean applied, long revision) {
        switch (answered) {
            case OPEN -> {
                if (applied) {
                    openRevision = revision;
                    opened();
                } else {
                    openRefused = true;
                    readRecord();
                }
            }
            case ABORT -> {
                if (applied && !recovering) {
                    resumeHere(attempt.epoch());
                } else {
                    readRecord();
                }
            }
            case TAKE_BACK -> {
                if (applied) {
                    resumeHere(attempt.epoch() + 2);
                } else {
                    readPlacement();
                }
            }
            default -> throw new IllegalStateException("the source never proposes " + answered);
        }
    }

    private void proposeOpen(long revision) {
        if (record.isEmpty()) {
            propose(Purpose.OPEN, MigrationTxns.open(attempt, placementRevision, OptionalLong.empty()));
            return;
        }
        MigrationRecord previous = record.get();
        // Do not replace even a crashed node's attempt: its guest may have been handed over, and only its recovery can
        // find that out.
        if (previous.state() == MigrationRecord.State.OPEN) {
            notOpened("VM " + vm() + " is already being migrated from "
                    + previous.attempt().source());
        } else {
            propose(Purpose.OPEN, MigrationTxns.open(attempt, placementRevision, OptionalLong.of(revision)));
        }
    }

    private void notOpened(String reason) {
        if (usingLocalReads) {
            usingLocalReads = false;
            openRefused = false;
            readPlacement();
        } else {
            tell(attempt.target(), new PeerMessage.Aborted(attempt, reason));
            finish(MigrationPhase.ABORTED, Outcome.ABORTED, reason);
        }
    }

    /** An earlier try may have applied, although the cluster state no longer remembers its request id. */
    private void afterOpenRefused(long revision) {
        if (isOpen(record)) {
            openRevision = revision;
            opened();
        } else {
            notOpened("VM " + vm() + " has moved, or another migration of it has started: try again");
        }
    }

    private void opened() {
        if (!abortReason.isEmpty()) {
            proposeAbort();
            return;
        }
        enter(MigrationPhase.PREPARING, "");
        if (limits.totalTimeoutMs() != MigrationLimits.NO_TIMEOUT) {
            setTimer(TOTAL_TIMER, limits.totalTimeoutMs());
        }
        setTimer(SILENT_TIMER, limits.peerSilentMs());
        setTimer(BEAT_TIMER, limits.beatMs());
        offer();
    }

    private void offer() {
        tell(attempt.target(), new PeerMessage.Offer(attempt, spec));
        setTimer(OFFER_TIMER, limits.offerResendMs());
    }

    // ---- aborting ----

    private void abort(String reason) {
        if (phase() == MigrationPhase.OPENING && abortReason.isEmpty()) {
            abortReason = reason;
        } else if (mayAbort() && handover != Handover.YES) {
            abortReason = reason;
            close();
        }
    }

    /** Aborts the open attempt, or asks the target to close it. */
    private void close() {
        switch (handover) {
            case NO -> proposeAbort();
            case UNKNOWN -> {
                enter(MigrationPhase.ABORTING, abortReason);
                worker(new Withdraw(attempt));
            }
            case YES -> {
                enter(
                        MigrationPhase.COMMITTING,
                        "the guest may be running on the target; waiting for the target's response");
                poll();
            }
        }
    }

    private void poll() {
        if (handover == Handover.YES) {
            // The Ask is for a restarted target of an older version.
            tell(attempt.target(), new PeerMessage.Aborted(attempt, abortReason));
            tell(attempt.target(), new PeerMessage.Ask(attempt));
        }
        readRecord();
        setTimer(POLL_TIMER, limits.pollMs());
    }

    @Override
    void onTargetEnded() {
        if (phase() == MigrationPhase.COMMITTING && handover == Handover.YES) {
            handover = Handover.NO;
            abort("the target host died");
        }
    }

    private void proposeAbort() {
        enter(MigrationPhase.ABORTING, abortReason);
        propose(Purpose.ABORT, MigrationTxns.abort(attempt, openRevision, self));
    }

    // ---- responses from the worker ----

    @Override
    void onWorkerDone(WorkerCommand done, WorkerResult result) {
        if (done instanceof Inspect && result instanceof WorkerResult.Report report) {
            inspected(report.report());
        } else if (done instanceof StartSend && phase() == MigrationPhase.ROUNDS) {
            worker(new Round(attempt, 1));
        } else if (done instanceof Round
                && phase() == MigrationPhase.ROUNDS
                && result instanceof WorkerResult.Round round) {
            roundDone(round.stats());
        } else if (done instanceof PauseAndFinal && pausingOrFinal()) {
            enter(MigrationPhase.COMMITTING, "");
            setTimer(FINAL_TIMER, limits.commitTimeoutMs());
            setTimer(POLL_TIMER, limits.pollMs());
        } else if (done instanceof Withdraw && result instanceof WorkerResult.HandedOver handed) {
            if (phase() == MigrationPhase.ABORTING) {
                handover = handed.yes() ? Handover.YES : Handover.NO;
                close();
            }
        } else if (done instanceof ResumeSource resumed) {
            tell(attempt.target(), new PeerMessage.Aborted(attempt, abortReason));
            boolean takenBack = resumed.epoch() > attempt.epoch();
            finish(
                    MigrationPhase.ABORTED,
                    takenBack ? Outcome.TAKEN_BACK : Outcome.ABORTED,
                    takenBack ? "the target lost the guest before it ran: " + abortReason : abortReason);
        } else if (done instanceof DiscardSource) {
            discarded();
        }
    }

    private void inspected(MachineReport report) {
        switch (report.kind()) {
            case RUNNING, PAUSED -> attempt = report.attempt().orElse(null);
            default -> lostReason = "the source host no longer has a copy of VM " + vm();
        }
        abortReason = "the source node was restarted";
        readRecord();
    }

    private void roundDone(RoundStats stats) {
        rounds.add(stats);
        Convergence.Decision decision = convergence.decide(rounds);
        emit(new Effect.RoundReport(stats, decision));
        switch (decision.step()) {
            case CONTINUE -> worker(new Round(attempt, stats.round() + 1, decision.slowing()));
            case GIVE_UP -> abort(decision.reason());
            case FINAL -> {
                enter(MigrationPhase.PAUSING, decision.reason());
                setTimer(FINAL_TIMER, limits.finalTimeoutMs());
                handover = Handover.UNKNOWN;
                worker(new PauseAndFinal(attempt));
            }
        }
    }

    @Override
    void onGuestPaused() {
        if (phase() == MigrationPhase.PAUSING) {
            enter(MigrationPhase.FINAL, "");
        }
    }

    private boolean pausingOrFinal() {
        return phase() == MigrationPhase.PAUSING || phase() == MigrationPhase.FINAL;
    }

    @Override
    void onWorkerFailed(WorkerCommand failed, String reason) {
        if (failed instanceof StartSend || failed instanceof Round || failed instanceof PauseAndFinal) {
            abort(reason);
        } else {
            emit(new Effect.Report(phase(), reason));
            retryWorker();
        }
    }

    @Override
    void onWorkerLost(String reason, WorkerCommand unanswered) {
        lostReason = reason;
        switch (phase()) {
            case RECOVERING -> {
                if (unanswered != null) {
                    readRecord();
                }
            }
            case ABORTING, TAKING_BACK -> {
                if (unanswered instanceof Withdraw) {
                    worker(unanswered);
                } else if (unanswered != null) {
                    lost();
                }
            }
            case DISCARDING -> discarded();
            default -> abort(reason);
        }
    }

    // ---- peer messages, cancellation and timers ----

    @Override
    void onPeer(PeerMessage message) {
        if (attempt != null && message.attempt().follows(attempt) && committedOrMayBe()) {
            discard(Outcome.MOVED, ""); // The target is already migrating the VM back, so the VM ran there.
        }
        if (!message.attempt().equals(attempt)) {
            return;
        }
        if (mayAbort()) {
            setTimer(SILENT_TIMER, limits.peerSilentMs());
        }
        if (message instanceof PeerMessage.Accepted accepted) {
            if (phase() == MigrationPhase.PREPARING) {
                enter(MigrationPhase.ROUNDS, "");
                worker(new StartSend(attempt, accepted.session()));
            }
        } else if (message instanceof PeerMessage.Refused refused) {
            abort("target host " + attempt.target() + " refused: " + refused.reason());
        } else if (message instanceof PeerMessage.Aborted aborted) {
            abort("target host " + attempt.target() + " gave up: " + aborted.reason());
        } else if (message instanceof PeerMessage.Running && committedOrMayBe()) {
            discard(Outcome.MOVED, "");
        } else if (message instanceof PeerMessage.Gone gone && committedOrMayBe()) {
            targetLost(gone);
        }
    }

    @Override
    void onCancel(String reason) {
        abort(reason);
    }

    @Override
    void onTimer(String name) {
        switch (name) {
            case OFFER_TIMER -> {
                if (phase() == MigrationPhase.PREPARING) {
                    offer();
                }
            }
            case BEAT_TIMER -> {
                if (mayAbort()) {
                    tell(attempt.target(), new PeerMessage.Beat(attempt, phase()));
                    setTimer(BEAT_TIMER, limits.beatMs());
                }
            }
            case SILENT_TIMER ->
                abort("target host " + attempt.target() + " did not respond for " + limits.peerSilentMs() + " ms");
            case TOTAL_TIMER -> abort("the migration timed out after " + limits.totalTimeoutMs() + " ms");
            case FINAL_TIMER -> {
                if (pausingOrFinal()) {
                    abort("the last pages were not sent within " + limits.finalTimeoutMs() + " ms");
                } else if (phase() == MigrationPhase.COMMITTING) {
                    abort("the target did not commit the migration within " + limits.commitTimeoutMs()
                            + " ms of the last page");
                }
            }
            case POLL_TIMER -> {
                if (phase() == MigrationPhase.COMMITTING) {
                    poll();
                }
            }
            case ASK_TIMER -> {
                if (phase() == MigrationPhase.RESUMING) {
                    tell(attempt.target(), new PeerMessage.Ask(attempt));
                    readPlacement();
                    setTimer(ASK_TIMER, limits.askMs());
                }
            }
            default -> throw new IllegalArgumentException("unknown timer " + name);
        }
    }
}
