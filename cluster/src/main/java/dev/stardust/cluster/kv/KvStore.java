package dev.stardust.cluster.kv;

import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The cluster state store: a small, replicated key-value store with revisions, compare-and-set transactions, leases and
 * watches, like etcd. It is the cluster's single source of truth, and is unrelated to image registries.
 *
 * <p>No call blocks. A stage fails with {@link KvException} if the outcome is unknown or there is no majority.
 * The same transaction, with the same request id, may then be sent again.
 */
public interface KvStore {
    /**
     * Applies a transaction at most once, and reports whether its conditions held. Unless this node is seconds behind,
     * {@link #now} and the watches have seen the transaction when the stage completes.
     */
    CompletionStage<TxnResult> commit(Txn txn);

    /**
     * Like {@link #commit}, for a transaction that only renews a lease. It may share a log entry with other renewals, and
     * may apply more than once.
     */
    default CompletionStage<TxnResult> renew(Txn renewal) {
        return commit(renewal);
    }

    /**
     * Returns a state that includes everything committed before the call, unless the responding leader was deposed
     * seconds ago without noticing. Writes that depend on it must therefore be conditional. This node's watches have
     * been notified when the stage completes.
     */
    CompletionStage<KvState> current();

    /**
     * Completes once this node is known to receive messages from the cluster, not only to send them. It need not have
     * caught up.
     */
    default CompletionStage<?> heard() {
        return CompletableFuture.completedStage(null);
    }

    /** Returns the state that this node has applied so far. It may be stale, so do not base decisions on it. */
    KvState now();

    /**
     * Reads the state, decides on a change and commits it conditionally. Retries after a conflict.
     *
     * @param decide throws to refuse the change; called again after each conflict
     * @return the answer of the change that was applied
     */
    default <T> CompletionStage<T> change(String what, Function<KvState, Change<T>> decide) {
        return Change.attempt(this, what, decide, Change.ON_CONFLICT.start());
    }

    /** Returns the term in which this node is the leader; empty if it is not. */
    OptionalLong leaderTerm();

    /** The peer id of the leader as far as this node knows. */
    Optional<String> leader();

    /**
     * Calls {@code listener} for each transaction, ended lease and resync that this node applies, until the watch is
     * closed. One thread calls all of a node's listeners in revision order, so a listener must not block. Its
     * exceptions are logged and ignored.
     */
    Watch watch(Consumer<List<WatchEvent>> listener);

    /** Like {@link #watch(Consumer)}, but delivers single events, and only for keys under {@code prefix}. */
    default Watch watch(String prefix, Consumer<WatchEvent> listener) {
        return watch(events ->
                events.stream().filter(event -> event.concerns(prefix)).forEach(listener));
    }

    /** A running watch. */
    interface Watch extends AutoCloseable {
        @Override
        void close();
    }

    /**
     * A live lease.
     *
     * @param renewRevision the revision of the last renewal
     */
    record LeaseView(String lease, long ttlMs, long renewRevision) {}
}
