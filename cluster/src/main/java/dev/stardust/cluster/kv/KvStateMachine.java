package dev.stardust.cluster.kv;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.UnsafeByteOperations;
import org.apache.ratis.util.LifeCycle;

/**
 * The Ratis state machine of the cluster state. It applies log entries with {@link KvState#apply}, and saves and
 * loads snapshots.
 */
final class KvStateMachine extends BaseStateMachine {
    /** Receives the renewals that hosts offer for a batch; see {@link RenewalBatcher#add}. */
    interface Renewals {
        CompletableFuture<Optional<TxnResult>> add(Txn renewal);
    }

    private final Renewals renewals;
    private final SnapshotFiles snapshots;
    private final StateCipher cipher;
    private final LocalView view;
    private volatile KvState state = KvState.EMPTY;
    private volatile boolean logFailed;

    KvStateMachine(LocalView view, StateCipher cipher, Renewals renewals) {
        this.renewals = renewals;
        this.cipher = cipher;
        snapshots = new SnapshotFiles(cipher);
        this.view = view;
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId id, RaftStorage raftStorage) throws IOException {
        super.initialize(server, id, raftStorage);
        getLifeCycle()
                .startAndTransition(
                        () -> {
                            snapshots.storage().init(raftStorage);
                            load();
                        },
                        IOException.class);
    }

    /** After an error such as a full disk, Ratis stops writing its log but keeps the server running. */
    @Override
    public void notifyLogFailed(Throwable cause, LogEntryProto entry) {
        logFailed = true;
    }

    boolean logFailed() {
        return logFailed;
    }

    /**
     * Ratis reloads only a paused state machine. It may pause again before that: 3.2 does so for every chunk of a snapshot, and every
     * version does when an installation is repeated.
     */
    @Override
    public synchronized void pause() {
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    @Override
    public synchronized void reinitialize() throws IOException {
        load();
        if (getLifeCycleState() == LifeCycle.State.PAUSED) {
            getLifeCycle().transition(LifeCycle.State.STARTING);
            getLifeCycle().transition(LifeCycle.State.RUNNING);
        }
    }

    private void load() throws IOException {
        SnapshotFiles.Loaded loaded = snapshots.loadLatest();
        if (loaded != null) {
            state = loaded.state();
            setLastAppliedTermIndex(loaded.upTo());
            view.installed(state);
        }
    }

    /** Rejects an undecodable transaction on the leader, before it becomes a permanent part of the log. */
    @Override
    public TransactionContext startTransaction(RaftClientRequest request) throws IOException {
        TransactionContext context = super.startTransaction(request);
        try {
            byte[] txn = request.getMessage().getContent().toByteArray();
            TxnCodec.decode(txn);
            if (cipher.covers(state)) {
                return TransactionContext.newBuilder()
                        .setStateMachine(this)
                        .setClientRequest(request)
                        .setLogData(UnsafeByteOperations.unsafeWrap(cipher.encrypt(txn)))
                        .build();
            }
        } catch (IOException e) {
            context.setException(e);
        }
        return context;
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext context) {
        LogEntryProto entry = context.getLogEntry();
        Txn txn;
        try {
            txn = TxnCodec.decode(
                    cipher.plain(entry.getStateMachineLogEntry().getLogData().toByteArray()));
        } catch (IOException e) {
            // Continuing would make this peer's state diverge. Ratis closes the server on this exception.
            throw new IllegalStateException("cannot apply log entry " + entry.getIndex() + ": " + e.getMessage(), e);
        }
        KvState.Applied applied = state.apply(entry.getTerm(), entry.getIndex(), txn);
        state = applied.state();
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        view.applied(applied.state(), applied.events());
        return CompletableFuture.completedFuture(message(TxnCodec.encode(applied.result())));
    }

    /**
     * Returns the index of the last transaction applied here. A peer that has applied this index has the same state.
     * Ratis's own last index includes bookkeeping entries, which followers only learn of a heartbeat later.
     */
    @Override
    public CompletableFuture<Message> query(Message request) {
        return CompletableFuture.completedFuture(
                message(ByteBuffer.allocate(Long.BYTES).putLong(state.index()).array()));
    }

    /** Handles {@link LeaderClient#offer}. The response is the result of the renewal's batch, or empty. */
    @Override
    public CompletableFuture<Message> queryStale(Message request, long minIndex) {
        try {
            return renewals.add(TxnCodec.decode(request.getContent().toByteArray()))
                    .thenApply(result -> result.map(TxnCodec::encode)
                            .map(KvStateMachine::message)
                            .orElse(Message.EMPTY));
        } catch (IOException e) {
            return CompletableFuture.completedFuture(Message.EMPTY);
        }
    }

    /**
     * Starts writing a snapshot in the background, or returns the index of one that has since finished. Ratis calls
     * this after each entry until it gets an index, and only then truncates the log.
     */
    @Override
    public long takeSnapshot() throws IOException {
        TermIndex last = getLastAppliedTermIndex();
        return last.getIndex() < 0 ? RaftLog.INVALID_LOG_INDEX : snapshots.startOrPoll(state, last);
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return snapshots.storage();
    }

    @Override
    public void close() {
        snapshots.close();
    }

    private static Message message(byte[] bytes) {
        ByteString content = UnsafeByteOperations.unsafeWrap(bytes);
        return Message.valueOf(content);
    }
}
