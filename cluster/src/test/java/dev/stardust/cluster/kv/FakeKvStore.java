package dev.stardust.cluster.kv;

import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** An in-memory cluster state store that applies transactions immediately, using the real state logic. */
public final class FakeKvStore implements KvStore {
    private final List<Consumer<List<WatchEvent>>> watches = new CopyOnWriteArrayList<>();
    private KvState state = KvState.EMPTY;
    private Runnable before = () -> {};
    private volatile Supplier<CompletionStage<?>> hears = KvStore.super::heard;

    /** Runs an action just before the next transaction. */
    public void beforeNextCommit(Runnable what) {
        before = what;
    }

    @Override
    public synchronized CompletionStage<TxnResult> commit(Txn txn) {
        Runnable first = before;
        before = () -> {};
        first.run();
        KvState.Applied applied = state.apply(1, state.index() + 1, txn);
        state = applied.state();
        watches.forEach(listener -> listener.accept(applied.events()));
        return CompletableFuture.completedFuture(applied.result());
    }

    @Override
    public CompletionStage<KvState> current() {
        return CompletableFuture.completedFuture(now());
    }

    @Override
    public synchronized KvState now() {
        return state;
    }

    @Override
    public OptionalLong leaderTerm() {
        return OptionalLong.of(1);
    }

    @Override
    public Optional<String> leader() {
        return Optional.of("self");
    }

    @Override
    public Watch watch(Consumer<List<WatchEvent>> listener) {
        watches.add(listener);
        return () -> watches.remove(listener);
    }

    void hearsBy(Supplier<CompletionStage<?>> answer) {
        hears = answer;
    }

    @Override
    public CompletionStage<?> heard() {
        return hears.get();
    }
}
