package dev.stardust.cluster.registry;

import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The cluster's only truth: a small replicated key-value store with revisions, compare-and-set transactions, leases and
 * watches (the etcd model).
 *
 * <p>No call blocks. A stage fails with {@link RegistryException} when the outcome is unknown or there is no majority;
 * the same transaction (same request id) may then be sent again.
 */
public interface Registry {
    /** Applies a transaction once and tells whether its conditions held. */
    CompletionStage<TxnResult> commit(Txn txn);

    /**
     * What there is: all that was committed before the call, unless the leader that answers was deposed seconds ago and has not heard of it. So
     * what is decided by it is written on condition. This node's watches have been told of it when
     * the stage completes.
     */
    CompletionStage<RegistryState> current();

    /** Completes once this node is known to hear the cluster, and not only to be heard. It need not have caught up. */
    default CompletionStage<?> heard() {
        return CompletableFuture.completedStage(null);
    }

    /** What this node has applied so far; may be behind, never decide by it. */
    RegistryState now();

    /**
     * Reads, decides, writes if what it was decided by is still so, else begins again.
     *
     * @param decide fails with the reason when it is not to be; called again after each change that got in the way
     * @return the answer of the change that was applied
     */
    default <T> CompletionStage<T> change(String what, Function<RegistryState, Change<T>> decide) {
        return Change.attempt(this, what, decide, Change.ATTEMPTS);
    }

    /** The term in which this node leads, empty when it does not. */
    OptionalLong leaderTerm();

    /** The peer id of the leader as far as this node knows. */
    Optional<String> leader();

    /**
     * Calls {@code listener} with what each transaction changed, with every lease that ends and with every resync, as
     * applied on this node from now on, until the watch is closed. One thread calls all listeners of a node in the order
     * of revisions: a listener must not block, and what it throws is logged and ignored.
     */
    Watch watch(Consumer<List<WatchEvent>> listener);

    /** The same, one event after the other, of keys under {@code prefix} alone. */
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
     * A living lease.
     *
     * @param renewRevision revision of the last renewal
     */
    record LeaseView(String lease, long ttlMs, long renewRevision) {}
}
