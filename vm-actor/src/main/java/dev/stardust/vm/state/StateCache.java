package dev.stardust.vm.state;

import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.WatchEvent;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;

/** Maintains a node's current view ({@link ClusterState}) of the cluster state by watching the Raft store for changes. */
public final class StateCache {
    private static final long READ_TIMEOUT_MS = 1_000;
    private static final long CONFIRM_TIMEOUT_MS = 3_000;

    private final KvStore kvStore;
    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile ClusterState clusterState = ClusterState.EMPTY;
    private volatile Supplier<Runnable> holds = () -> () -> {};

    private StateCache(KvStore kvStore) {
        this.kvStore = kvStore;
        kvStore.watch(this::apply); // The watch lasts until the store closes.
        apply(List.of(new WatchEvent.Resync(0)));
    }

    /** Creates a catalog that follows {@code kvStore} until it is closed. */
    public static StateCache of(KvStore kvStore) {
        return new StateCache(kvStore);
    }

    /** Applies the events of one transaction atomically, so that readers never see a partial transaction. */
    private synchronized void apply(List<WatchEvent> events) {
        boolean missedSome = events.stream().anyMatch(WatchEvent.Resync.class::isInstance);
        clusterState = missedSome ? ClusterState.of(kvStore.now()) : clusterState.after(events);
        listeners.forEach(Runnable::run);
    }

    /** Calls the listener after each change of the view. It must not block. */
    public void onChange(Runnable listener) {
        listeners.add(listener);
    }

    /** Returns the local view immediately. It may lack the latest writes. */
    public ClusterState now() {
        return clusterState;
    }

    /**
     * Returns a view that includes every write committed before this call. It asks the leader only for its position.
     */
    public CompletionStage<ClusterState> current() {
        return kvStore.current().thenApply(state -> clusterState);
    }

    /** Like {@link #current}, but returns empty if no leader responds promptly. */
    public CompletionStage<Optional<ClusterState>> confirmed() {
        return kvStore.leader().isEmpty()
                ? CompletableFuture.completedFuture(Optional.empty())
                : current()
                        .thenApply(Optional::of)
                        .toCompletableFuture()
                        .copy()
                        .orTimeout(CONFIRM_TIMEOUT_MS, TimeUnit.MILLISECONDS)
                        .exceptionally(failure -> Optional.empty());
    }

    /** Returns the freshest view available within a second, for display. Without a quorum it returns the local view. */
    public CompletionStage<ClusterState> shown() {
        return kvStore.leader().isEmpty()
                ? CompletableFuture.completedFuture(clusterState)
                : current()
                        .toCompletableFuture()
                        .copy()
                        .orTimeout(READ_TIMEOUT_MS, TimeUnit.MILLISECONDS)
                        .exceptionally(failure -> clusterState);
    }

    /**
     * Runs an optimistic transaction: decides on the current view, commits if the comparisons still hold, and otherwise
     * retries.
     *
     * @see Registry#change
     */
    public <T> CompletionStage<T> change(String what, Function<ClusterState, Change<T>> decide) {
        return kvStore.change(what, state -> decide.apply(clusterState));
    }

    /** Makes {@link #holding} block garbage collection through that store. */
    public void holdBy(ChunkStore store) {
        holds = () -> store.lease()::close;
    }

    /**
     * Runs work that creates or reads unreferenced chunks. Garbage collection frees nothing until the work completes.
     */
    public <T> CompletionStage<T> holding(Supplier<CompletionStage<T>> work) {
        Runnable release = holds.get();
        try {
            return work.get().whenComplete((done, failure) -> release.run());
        } catch (RuntimeException e) {
            release.run();
            throw e;
        }
    }

    /** Whether a host holds a lease that it has not renewed in the term of this node's leadership. */
    public boolean hasNotReported(String host, long term) {
        return kvStore.now().awaitsRenewal(LeaseKeeper.leaseOf(host), term);
    }

    /** Returns the Raft term if this node is the leader, otherwise empty. */
    public OptionalLong leaderTerm() {
        return kvStore.leaderTerm();
    }
}
