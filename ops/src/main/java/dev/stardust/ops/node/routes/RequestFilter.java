package dev.stardust.ops.node.routes;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.upgrade.OldNodes;
import dev.stardust.vm.state.StateCache;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Applies the guards that each API {@link Operation} declares, in this order: the size of the cluster state, the versions of the hosts, the quorum
 * check, this host's lease, the garbage collection hold, and the audit event.
 */
record RequestFilter(
        StateCache stateCache,
        RaftKvStore kvStore,
        Liveness liveness,
        EventLog eventLog,
        FileExecutor io,
        GcHolds holds,
        StateQuota quota)
        implements Routes.Around {
    private static final long QUORUM_TIMEOUT_MS = 2_000;

    @Override
    public <Q, A> CompletionStage<A> around(
            Operation<Q, A> operation, Call<Q> call, Supplier<CompletionStage<A>> work) {
        quota.check(operation, kvStore.now());
        if (operation.audited() && operation.needsQuorum()) {
            OldNodes.requireNoneAlive(stateCache.now());
        }
        Supplier<CompletionStage<A>> audited = operation.audited()
                ? () -> RequestAudit.run(stateCache, eventLog, operation, call, work)
                        .thenCompose(this::onceVisible)
                : work;
        Supplier<CompletionStage<A>> held = () -> holds.run(stateCache, operation.gcHold(), audited);
        if (operation.needsQuorum()) {
            return withQuorum(held);
        }
        return operation.audited() && liveness.isCutOff() ? onceRejoined(held) : held.get();
    }

    /** A host that was taken for dead replaces its actor system, which would lose the request. */
    private <A> CompletionStage<A> onceRejoined(Supplier<CompletionStage<A>> work) {
        return liveness.rejoined().thenComposeAsync(alive -> work.get(), io);
    }

    /** Holds a response back until this node's view has the change, so that the caller's next request sees it. */
    private <A> CompletionStage<A> onceVisible(A response) {
        return stateCache.shown().thenApply(clusterState -> response);
    }

    private <A> CompletionStage<A> withQuorum(Supplier<CompletionStage<A>> work) {
        if (!liveness.isCutOff()) {
            // Stay on this thread, so that a job that fails at once also fails the request that starts it.
            return kvStore.reachesMajority() ? work.get() : CompletableFuture.failedFuture(noQuorum());
        }
        return stateCache
                .current()
                .toCompletableFuture()
                .copy()
                .orTimeout(QUORUM_TIMEOUT_MS, TimeUnit.MILLISECONDS)
                .exceptionally(failure -> {
                    throw noQuorum();
                })
                .thenCompose(state -> onceRejoined(work));
    }

    private static ClusterException noQuorum() {
        return new ClusterException(
                ErrorCode.TIMEOUT,
                "no majority of the cluster's voters responds, so nothing was done: start the nodes that are down,"
                        + " or run 'stardust cluster recover' if they are permanently lost");
    }
}
