package dev.stardust.migration.core;

import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.state.Placement;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The base class of the source and target state machines of a live migration. It keeps at most one transaction and one
 * read of the cluster state in flight, and retries each until it gets a response. It ignores responses to all but its
 * latest command to the worker process.
 *
 * <p>{@link #on} takes an event and returns the effects to execute. The class does no I/O, reads no clock and is not
 * thread-safe.
 */
public abstract sealed class MigrationCore permits SourceCompletion, MigrationTargetCore {
    static final String BEAT_TIMER = "beat";
    static final String SILENT_TIMER = "silent";
    private static final String TXN_TIMER = "txn";
    private static final String READ_TIMER = "read";
    private static final String WORKER_TIMER = "worker";

    /** The purpose of the transaction in flight. */
    enum Purpose {
        OPEN,
        COMMIT,
        ABORT,
        TAKE_BACK
    }

    final MigrationLimits limits;
    private final List<Effect> effects = new ArrayList<>();
    private MigrationPhase phase;
    private boolean finished;

    private Txn txn;
    private Purpose purpose;
    private long readId;
    private String readKey;
    private boolean localRead;
    private WorkerCommand command;

    MigrationCore(MigrationLimits limits, MigrationPhase phase) {
        this.limits = limits;
        this.phase = phase;
    }

    /** Returns the current phase. */
    public final MigrationPhase phase() {
        return phase;
    }

    /** Handles one event and returns the effects to execute, in order. A finished state machine returns none. */
    public final List<Effect> on(Event event) {
        if (!finished) {
            handle(event);
        }
        List<Effect> result = List.copyOf(effects);
        effects.clear();
        return result;
    }

    private void handle(Event event) {
        if (event instanceof Event.Start) {
            begin();
        } else if (event instanceof Event.TxnDone e) {
            if (txn != null && txn.requestId().equals(e.requestId())) {
                Purpose answered = purpose;
                dropTxn();
                onTxn(answered, e.applied(), e.revision());
            }
        } else if (event instanceof Event.TxnUnknown e) {
            if (txn != null && txn.requestId().equals(e.requestId())) {
                setTimer(TXN_TIMER, limits.retryMs());
            }
        } else if (event instanceof Event.StateRead e) {
            if (readKey != null && e.readId() == readId) {
                takeRead(e.entry());
            }
        } else if (event instanceof Event.StateReadFailed e) {
            if (readKey != null && e.readId() == readId) {
                setTimer(READ_TIMER, limits.retryMs());
            }
        } else if (event instanceof Event.WorkerDone e) {
            if (e.command().equals(command)) {
                command = null;
                onWorkerDone(e.command(), e.result());
            }
        } else if (event instanceof Event.WorkerFailed e) {
            if (e.command().equals(command)) {
                onWorkerFailed(e.command(), e.reason());
            }
        } else if (event instanceof Event.GuestPaused) {
            onGuestPaused();
        } else if (event instanceof Event.WorkerLost e) {
            WorkerCommand unanswered = command;
            command = null;
            onWorkerLost(e.reason(), unanswered);
        } else if (event instanceof Event.TargetEnded) {
            onTargetEnded();
        } else if (event instanceof Event.Peer e) {
            onPeer(e.message());
        } else if (event instanceof Event.Cancel e) {
            onCancel(e.reason());
        } else if (event instanceof Event.Timer e) {
            takeTimer(e.name());
        }
    }

    private void takeTimer(String name) {
        switch (name) {
            case TXN_TIMER -> {
                if (txn != null) {
                    emit(new Effect.CommitTxn(txn));
                    setTimer(TXN_TIMER, limits.commitTimeoutMs());
                }
            }
            case READ_TIMER -> {
                if (readKey != null) {
                    emit(new Effect.ReadState(readId, readKey, localRead));
                    setTimer(READ_TIMER, limits.commitTimeoutMs());
                }
            }
            case WORKER_TIMER -> {
                if (command != null) {
                    emit(new Effect.Worker(command));
                }
            }
            default -> onTimer(name);
        }
    }

    private void takeRead(Optional<Entry> entry) {
        String key = readKey;
        try {
            if (key.equals(MigrationRecord.key(vm()))) {
                Optional<MigrationRecord> record = entry.map(e -> MigrationRecord.parse(vm(), e.value()));
                readKey = null;
                onRecord(record, entry.map(Entry::modRevision).orElse(0L));
            } else {
                Optional<Placement> placement = entry.map(e -> Placement.parse(vm(), e.value()));
                readKey = null;
                onPlacement(placement, entry.map(Entry::modRevision).orElse(0L));
            }
        } catch (IllegalArgumentException e) {
            // Never decide on an unreadable record: read it again until it has been repaired.
            emit(new Effect.Report(phase, e.getMessage()));
            setTimer(READ_TIMER, limits.retryMs());
        }
    }

    abstract String vm();

    abstract void begin();

    abstract void onTxn(Purpose answered, boolean applied, long revision);

    abstract void onRecord(Optional<MigrationRecord> record, long revision);

    abstract void onPlacement(Optional<Placement> placement, long revision);

    abstract void onWorkerDone(WorkerCommand done, WorkerResult result);

    abstract void onWorkerFailed(WorkerCommand failed, String reason);

    abstract void onGuestPaused();

    /** {@code unanswered} is the command that was in flight and will get no response, or null. */
    abstract void onWorkerLost(String reason, WorkerCommand unanswered);

    abstract void onTargetEnded();

    abstract void onPeer(PeerMessage message);

    abstract void onCancel(String reason);

    abstract void onTimer(String name);

    final void enter(MigrationPhase next, String detail) {
        phase = next;
        emit(new Effect.Report(next, detail));
    }

    /** Submits a transaction, and retries it until it gets a response. Any read in flight is abandoned. */
    final void propose(Purpose why, Txn what) {
        readKey = null;
        txn = what;
        purpose = why;
        emit(new Effect.CommitTxn(what));
        setTimer(TXN_TIMER, limits.commitTimeoutMs());
    }

    final void dropTxn() {
        txn = null;
        purpose = null;
    }

    /** Reads {@code migrations/VM}. Responses to earlier reads are ignored, because they may be stale. */
    final void readRecord() {
        read(MigrationRecord.key(vm()), false);
    }

    /** Like {@link #readRecord}, for {@code placements/VM}. */
    final void readPlacement() {
        read(Placement.key(vm()), false);
    }

    /** Whether the last read was local, and so possibly stale. */
    final boolean wasLocalRead() {
        return localRead;
    }

    final void read(String key, boolean atAGlance) {
        readId++;
        readKey = key;
        localRead = atAGlance;
        emit(new Effect.ReadState(readId, key, localRead));
        setTimer(READ_TIMER, limits.commitTimeoutMs());
    }

    /** Sends a command to the worker. Responses to earlier commands are ignored from now on. */
    final void worker(WorkerCommand next) {
        command = next;
        emit(new Effect.Worker(next));
    }

    /** Retries the failed worker command after a delay. */
    final void retryWorker() {
        setTimer(WORKER_TIMER, limits.retryMs());
    }

    final void tell(String host, PeerMessage message) {
        emit(new Effect.Tell(host, message));
    }

    final void setTimer(String name, long delayMs) {
        emit(new Effect.SetTimer(name, delayMs));
    }

    final void emit(Effect effect) {
        effects.add(effect);
    }

    final void finish(MigrationPhase last, Effect.Outcome outcome, String reason) {
        enter(last, reason);
        emit(new Effect.Finished(outcome, reason));
        finished = true;
    }
}
