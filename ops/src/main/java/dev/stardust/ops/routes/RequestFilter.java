package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Operation;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Applies the guards that each API {@link Operation} declares, in this order: the quorum check, the garbage collection
 * hold, and the audit event. A node that is not a cluster member applies none.
 */
final class RequestFilter implements Routes.Around {
    private static final long QUORUM_TIMEOUT_MS = 2_000;

    private final Supplier<Optional<Member>> node;
    private final GcHolds holds = new GcHolds();

    RequestFilter(Supplier<Optional<Member>> node) {
        this.node = node;
    }

    @Override
    public <Q, A> CompletionStage<A> around(
            Operation<Q, A> operation, Call<Q> call, Supplier<CompletionStage<A>> work) {
        Member member = node.get().orElse(null);
        if (member == null) {
            return work.get();
        }
        Supplier<CompletionStage<A>> audited =
                operation.audited() ? () -> RequestAudit.run(member, operation, call, work) : work;
        Supplier<CompletionStage<A>> held = () -> holds.run(member.catalog(), operation.gcHold(), audited);
        return operation.needsQuorum() ? withQuorum(member, held) : held.get();
    }

    private static <A> CompletionStage<A> withQuorum(Member member, Supplier<CompletionStage<A>> work) {
        if (!member.isCutOff()) {
            // Stay on this thread, so that a job that fails at once also fails the request that starts it.
            return member.registry().reachesMajority() ? work.get() : CompletableFuture.failedFuture(noQuorum());
        }
        return member.catalog()
                .current()
                .toCompletableFuture()
                .copy()
                .orTimeout(QUORUM_TIMEOUT_MS, TimeUnit.MILLISECONDS)
                .exceptionally(failure -> {
                    throw noQuorum();
                })
                .thenComposeAsync(state -> work.get(), member.blocking());
    }

    private static ClusterException noQuorum() {
        return new ClusterException(
                ErrorCode.TIMEOUT,
                "no majority of the cluster's voters responds, so nothing was done: start the nodes that are down,"
                        + " or run 'stardust cluster recover' if they are permanently lost");
    }
}
