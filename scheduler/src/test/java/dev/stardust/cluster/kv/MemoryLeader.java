package dev.stardust.cluster.kv;

import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** The cluster state of one leader's term, in memory and with the real size limits. Only this package can apply them. */
public final class MemoryLeader implements KvStore {
    private final List<Consumer<List<WatchEvent>>> watches = new CopyOnWriteArrayList<>();
    private final long term;
    private volatile KvState state;
    private volatile Predicate<KvState> dies = any -> false;
    private volatile boolean dead;

    public MemoryLeader(KvState state, long term) {
        this.state = state;
        this.term = term;
    }

    /** Makes the leader die after the first commit that produces such a state. That commit gets no response. */
    public void dieWhen(Predicate<KvState> condition) {
        dies = condition;
    }

    @Override
    public CompletionStage<TxnResult> commit(Txn txn) {
        KvLimits.check(txn);
        TxnCodec.encode(txn);
        return apply(txn);
    }

    private synchronized CompletionStage<TxnResult> apply(Txn txn) {
        if (dead) {
            return respond(null);
        }
        KvState.Applied applied = state.apply(term, state.index() + 1, txn);
        state = applied.state();
        watches.forEach(listener -> listener.accept(applied.events()));
        dead = dies.test(state);
        return respond(applied.result());
    }

    private <T> CompletionStage<T> respond(T value) {
        return dead
                ? CompletableFuture.failedFuture(new KvException("the leader has died"))
                : CompletableFuture.completedFuture(value);
    }

    @Override
    public synchronized CompletionStage<KvState> current() {
        return respond(state);
    }

    @Override
    public KvState now() {
        return state;
    }

    @Override
    public OptionalLong leaderTerm() {
        return dead ? OptionalLong.empty() : OptionalLong.of(term);
    }

    @Override
    public Optional<String> leader() {
        return Optional.empty();
    }

    @Override
    public Watch watch(Consumer<List<WatchEvent>> listener) {
        watches.add(listener);
        return () -> watches.remove(listener);
    }
}
