package dev.stardust.migration.core;

import dev.stardust.migration.core.Effect.Outcome;
import dev.stardust.migration.core.WorkerCommand.DiscardIncoming;
import dev.stardust.migration.core.WorkerCommand.Inspect;
import dev.stardust.migration.core.WorkerCommand.PrepareIncoming;
import dev.stardust.migration.core.WorkerCommand.ReceiveAndHold;
import dev.stardust.migration.core.WorkerCommand.ResumeTarget;
import dev.stardust.migration.core.WorkerCommand.Withdraw;
import dev.stardust.vm.state.Placement;
import java.util.Optional;

/**
 * The state machine of a live migration's target host. It follows these rules:
 * <ul>
 * <li>The commit is proposed only when everything is applied and on stable storage.
 * <li>The guest runs only after it was handed over, or after the commit is known to have applied.
 * <li>An abort is proposed only if no guest runs here or can start to.
 * <li>A copy is destroyed only after the attempt is known to be closed.
 * <li>"Never started here" is reported only if the host was found to have no copy after the commit was seen.
 * </ul>
 */
public final class MigrationTargetCore extends MigrationCore {
    private static final String RESUME_TIMER = "resume";

    private final Attempt attempt;
    private final String spec;
    private final boolean recovering;

    /** 0 until the record was read. */
    private long openRevision;

    private long placementRevision;
    private String session = "";

    /** Why the attempt is being aborted; empty otherwise. */
    private String abortReason = "";

    /** Why the local copy was lost; empty unless it was. */
    private String lostReason = "";

    /** Set when the commit was seen. */
    private boolean committed;

    /** Set when the source has reported that the attempt is open. */
    private boolean offered;

    /** Why the copy of an aborted attempt could not be discarded, or empty. */
    private String cleanupFailure = "";

    /** Set while the attempt is open and the guest is known to run here. Only a commit may follow. */
    private boolean ahead;

    private MigrationTargetCore(Attempt attempt, String spec, MigrationLimits limits, MigrationPhase phase) {
        super(limits, phase);
        this.attempt = attempt;
        this.spec = spec;
        this.recovering = phase == MigrationPhase.RECOVERING;
    }

    /** Creates the state machine for an offer. */
    public static MigrationTargetCore start(PeerMessage.Offer offer, MigrationLimits limits) {
        MigrationTargetCore core =
                new MigrationTargetCore(offer.attempt(), offer.spec(), limits, MigrationPhase.OPENING);
        core.offered = true;
        return core;
    }

    /** Creates the state machine for a message that {@link MigrationRouting} routes to a new target. */
    public static MigrationTargetCore answering(PeerMessage message, MigrationLimits limits) {
        return message instanceof PeerMessage.Announce announced
                ? new MigrationTargetCore(announced.attempt(), announced.spec(), limits, MigrationPhase.OPENING)
                : start((PeerMessage.Offer) message, limits);
    }

    /** Finishes an attempt that a crashed node left unfinished on this host, or that the source asks about. */
    public static MigrationTargetCore recover(Attempt attempt, MigrationLimits limits) {
        return new MigrationTargetCore(attempt, "", limits, MigrationPhase.RECOVERING);
    }

    public Attempt attempt() {
        return attempt;
    }

    @Override
    String vm() {
        return attempt.vm();
    }

    @Override
    void begin() {
        if (recovering) {
            abortReason = "the target node was restarted";
            readRecord();
        } else {
            enter(MigrationPhase.OPENING, "");
            setTimer(BEAT_TIMER, limits.beatMs());
            read(Placement.key(vm()), true);
        }
    }

    // ---- responses from the cluster state ----

    @Override
    void onRecord(Optional<MigrationRecord> record, long revision) {
        boolean mine = record.isPresent() && record.get().attempt().equals(attempt);
        MigrationRecord.State state = mine ? record.get().state() : MigrationRecord.State.ABORTED;

        if (state == MigrationRecord.State.OPEN) {
            openRevision = revision;
        } else {
            ahead = false;
        }
        switch (phase()) {
            case PREPARING -> {
                if (state == MigrationRecord.State.OPEN) {
                    acceptIfReady();
                } else {
                    abort("the cluster state no longer lists this migration as in progress");
                }
            }
            case RECOVERING, ABORTING, COMMITTING -> {
                if (hasStartedNextMigration(record)) {
                    running();
                } else {
                    settle(state);
                }
            }
            default -> {
                // A late response from an earlier phase.
            }
        }
    }

    private void settle(MigrationRecord.State state) {
        switch (state) {
            case OPEN -> withdraw();
            case COMMITTED -> readPlacement();
            case ABORTED -> discardIncoming();
        }
    }

    /** Whether this host has started the VM's next migration, which proves that the VM ran here after this attempt. */
    private boolean hasStartedNextMigration(Optional<MigrationRecord> record) {
        return record.filter(next -> next.attempt().follows(attempt)).isPresent();
    }

    @Override
    void onPlacement(Optional<Placement> placement, long revision) {
        boolean atSource = placement.equals(Optional.of(new Placement(attempt.source(), attempt.epoch())));
        if (phase() == MigrationPhase.OPENING) {
            if (atSource) {
                placementRevision = revision;
                prepare();
            } else if (wasLocalRead()) {
                readPlacement();
            } else {
                refuse("VM " + attempt.vm() + " was removed or is on another host: see 'stardust ps -a'");
            }
        } else if (atSource && ahead) {
            placementRevision = revision;
            commit();
        } else if (placement.equals(Optional.of(new Placement(attempt.target(), attempt.epoch() + 1)))) {
            committed = true;
            inspect();
        } else {
            // The VM has moved on from here, was taken back or was removed.
            discardIncoming();
        }
    }

    @Override
    void onTxn(Purpose answered, boolean applied, long revision) {
        if (applied && answered == Purpose.COMMIT) {
            committed = true;
            if (lostReason.isEmpty()) {
                resume();
            } else {
                inspect();
            }
        } else if (applied && answered == Purpose.ABORT) {
            discardIncoming();
        } else {
            readRecord();
        }
    }

    /** Prepares the machine while the migration record is still being read, or even written. */
    private void prepare() {
        enter(MigrationPhase.PREPARING, "");
        setTimer(SILENT_TIMER, limits.peerSilentMs());
        worker(new PrepareIncoming(attempt, spec));
        if (offered) {
            readRecord();
        }
    }

    private void commit() {
        propose(Purpose.COMMIT, MigrationTxns.commit(attempt, openRevision, placementRevision));
    }

    private void withdraw() {
        enter(MigrationPhase.ABORTING, abortReason);
        worker(new Withdraw(attempt));
    }

    private void withdrawn(boolean tooLate) {
        if (openRevision == 0) {
            readRecord();
        } else if (tooLate) {
            ahead = true;
            enter(MigrationPhase.COMMITTING, "");
            readPlacement();
        } else {
            propose(Purpose.ABORT, MigrationTxns.abort(attempt, openRevision, attempt.target()));
        }
    }

    private void refuse(String reason) {
        tell(attempt.source(), new PeerMessage.Refused(attempt, reason));
        finish(MigrationPhase.ABORTED, Outcome.ABORTED, reason);
    }

    /** Any failure may abort the attempt until the commit is proposed. After that, only the cluster state decides. */
    private void abort(String reason) {
        if (phase() == MigrationPhase.PREPARING || phase() == MigrationPhase.ROUNDS) {
            abortReason = reason;
            withdraw();
        }
    }

    private void discardIncoming() {
        enter(MigrationPhase.DISCARDING, abortReason);
        worker(new DiscardIncoming(attempt));
    }

    private void resume() {
        enter(MigrationPhase.RESUMING, "");
        worker(new ResumeTarget(attempt, attempt.epoch() + 1));
    }

    /** Inspects the local copy. The commit was seen before this, so a result of "no copy" is final. */
    private void inspect() {
        enter(MigrationPhase.RESUMING, "");
        worker(new Inspect(attempt.vm(), attempt.id()));
    }

    private void running() {
        tell(attempt.source(), new PeerMessage.Running(attempt));
        finish(MigrationPhase.DONE, Outcome.MOVED, "");
    }

    private void gone(boolean started, String reason) {
        tell(attempt.source(), new PeerMessage.Gone(attempt, started, reason));
        finish(MigrationPhase.FAILED, Outcome.LOST, reason);
    }

    // ---- responses from the worker ----

    @Override
    void onWorkerDone(WorkerCommand done, WorkerResult result) {
        if (done instanceof PrepareIncoming && result instanceof WorkerResult.Session opened) {
            session = opened.session();
            acceptIfReady();
        } else if (done instanceof ReceiveAndHold) {
            boolean runs = result.equals(new WorkerResult.HandedOver(true));
            if (runs) {
                tell(attempt.source(), new PeerMessage.Beat(attempt, MigrationPhase.RESUMING));
            }
            enter(MigrationPhase.COMMITTING, runs ? "the guest is already running" : "");
            commit();
        } else if (done instanceof Withdraw && result instanceof WorkerResult.HandedOver handed) {
            withdrawn(handed.yes());
        } else if (done instanceof ResumeTarget && result instanceof WorkerResult.MemoryLost lost) {
            gone(true, lost.reason());
        } else if (done instanceof ResumeTarget) {
            running();
        } else if (done instanceof Inspect && result instanceof WorkerResult.Report report) {
            inspected(report.report());
        } else if (done instanceof DiscardIncoming) {
            discarded();
        }
    }

    /**
     * Accepts only after the attempt was seen open: an earlier state machine may have aborted it, and an incoming guest
     * may start to run.
     */
    private void acceptIfReady() {
        if (phase() == MigrationPhase.PREPARING && !session.isEmpty() && openRevision != 0) {
            enter(MigrationPhase.ROUNDS, "");
            accept();
            worker(new ReceiveAndHold(attempt));
        }
    }

    private void accept() {
        tell(attempt.source(), new PeerMessage.Accepted(attempt, session));
    }

    private void inspected(MachineReport report) {
        switch (report.kind()) {
            // Retry however often it failed, because this may be the only copy left.
            case HELD -> resume();
            case RUNNING -> {
                if (report.attempt().equals(Optional.of(attempt))) {
                    resume();
                } else {
                    running();
                }
            }
            case STARTED_AND_GONE -> gone(true, lostOr("the target's copy was lost after it was started"));
            case NONE -> gone(false, lostOr("the target's copy was lost before it was started"));
            // A partial copy cannot belong to the commit. A paused copy is already migrating to another host.
            case INCOMING -> discardIncoming();
            case PAUSED -> running();
        }
    }

    private String lostOr(String reason) {
        return lostReason.isEmpty() ? reason : lostReason;
    }

    private void discarded() {
        if (committed) {
            gone(false, lostOr("the target's copy was incomplete"));
        } else {
            tell(attempt.source(), new PeerMessage.Aborted(attempt, abortReason));
            finish(MigrationPhase.ABORTED, Outcome.ABORTED, abortReason);
        }
    }

    @Override
    void onWorkerFailed(WorkerCommand failed, String reason) {
        if (failed instanceof PrepareIncoming || failed instanceof ReceiveAndHold) {
            abort(reason);
        } else if (failed instanceof ResumeTarget) {
            emit(new Effect.Report(phase(), "the guest could not be resumed yet: " + reason));
            setTimer(RESUME_TIMER, limits.retryMs());
        } else {
            if (failed instanceof DiscardIncoming && !committed) {
                // The cleanup may keep failing, and the source must not wait for it to learn the cause.
                cleanupFailure = reason;
                tell(attempt.source(), new PeerMessage.Aborted(attempt, abortReason));
            }
            emit(new Effect.Report(phase(), reason));
            retryWorker();
        }
    }

    @Override
    void onGuestPaused() {
        // Only a source pauses.
    }

    @Override
    void onTargetEnded() {
        // Only a source gets this event.
    }

    @Override
    void onWorkerLost(String reason, WorkerCommand unanswered) {
        if (phase() == MigrationPhase.OPENING) {
            return;
        }
        lostReason = reason;
        switch (phase()) {
            case PREPARING, ROUNDS -> abort(reason);
            // The host's files record whether the guest was started before its worker died.
            case RESUMING -> inspect();
            case DISCARDING -> discarded();
            default -> {
                // Otherwise the response from the cluster state decides what to report.
                if (unanswered instanceof Withdraw) {
                    worker(unanswered);
                }
            }
        }
    }

    // ---- peer messages, cancellation and timers ----

    @Override
    void onPeer(PeerMessage message) {
        if (!message.attempt().equals(attempt)) {
            if (message instanceof PeerMessage.Offer && !cleanupFailure.isEmpty()) {
                tell(
                        message.attempt().source(),
                        new PeerMessage.Refused(
                                message.attempt(), "it cannot clean up after an earlier attempt: " + cleanupFailure));
            } else if (message instanceof PeerMessage.Offer) {
                abort("the source started another migration attempt");
            }
            return;
        }
        setTimer(SILENT_TIMER, limits.peerSilentMs());
        if (message instanceof PeerMessage.Offer) {
            offered();
        } else if (message instanceof PeerMessage.Aborted aborted) {
            abort(aborted.reason());
        }
    }

    private void offered() {
        if (!offered && phase() == MigrationPhase.PREPARING) {
            readRecord();
        }
        offered = true;
        if (phase() == MigrationPhase.ROUNDS) {
            accept();
        }
    }

    @Override
    void onCancel(String reason) {
        abort(reason);
    }

    @Override
    void onTimer(String name) {
        switch (name) {
            case BEAT_TIMER -> {
                tell(attempt.source(), new PeerMessage.Beat(attempt, phase()));
                setTimer(BEAT_TIMER, limits.beatMs());
            }
            case RESUME_TIMER -> inspect();
            case SILENT_TIMER ->
                abort("source host " + attempt.source() + " did not respond for " + limits.peerSilentMs() + " ms");
            default -> throw new IllegalArgumentException("unknown timer " + name);
        }
    }
}
