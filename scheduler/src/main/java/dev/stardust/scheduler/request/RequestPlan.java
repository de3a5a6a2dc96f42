package dev.stardust.scheduler.request;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.StateCache;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/**
 * The plan for a scheduler request: a cluster state transaction, and the work that follows it.
 *
 *
 * @param vms the VMs to lock against other requests until the work is done
 * @param changes the change to each VM, for the user
 * @param change the transaction to commit first
 * @param work the work to do after the commit
 * @param more further transactions, which are committed in order before the next request is planned
 */
public record RequestPlan(
        Set<String> vms, List<VmChange> changes, Change<?> change, Work work, List<Change<Void>> more) {
    public RequestPlan(Set<String> vms, List<VmChange> changes, Change<?> change, Work work) {
        this(vms, changes, change, work, List.of());
    }

    /** Commits {@link #more}. Fails if the term has ended or a condition no longer holds. */
    public CompletionStage<RequestPlan> commitMore(StateCache stateCache, long term) {
        CompletionStage<RequestPlan> done = CompletableFuture.completedStage(this);
        for (Change<Void> next : more) {
            AtomicBoolean tried = new AtomicBoolean();
            done = done.thenCompose(plan -> stateCache.change("storing a plan", state -> {
                if (tried.getAndSet(true)) {
                    throw new ClusterException(
                            ErrorCode.CONFLICT, "the cluster changed while the plan was being stored: try again");
                }
                return new RequestPlan(vms, changes, next, work).inTerm(term);
            }));
        }
        return done.thenApply(last -> this);
    }

    /** Returns the transaction, with the condition that the Raft term is still {@code term}. */
    public Change<RequestPlan> inTerm(long term) {
        List<Compare> when = new ArrayList<>(change.when());
        when.add(new Compare.InTerm(term));
        return new Change<>(when, change.then(), this);
    }

    /** The work that follows a plan's commit. */
    public interface Work {
        /**
         * Runs the work.
         *
         * @param progress receives progress updates
         * @return a stage that fails with a {@link dev.stardust.cluster.protocol.ClusterException} for the user
         */
        CompletionStage<Void> run(StateCache stateCache, HostClient hosts, Consumer<RequestProgress> progress);
    }
}
