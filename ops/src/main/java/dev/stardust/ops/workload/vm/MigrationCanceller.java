package dev.stardust.ops.workload.vm;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.move.MigrationClient;
import dev.stardust.scheduler.move.MoveExecutor;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Cancels a VM's migration, or waits for it to finish, so that the VM can be stopped or removed. */
final class MigrationCanceller {
    private static final Duration LIMIT = Duration.ofSeconds(25);

    private final StateCache stateCache;
    private final Hosts actors;
    private final HostClient hostClient;
    private final String vm;
    private final Retry retry = RetryPolicy.POLL.within(LIMIT).start();

    /** The host from which the VM was last seen leaving; null if none. */
    private String source;

    private MigrationCanceller(StateCache stateCache, Hosts actors, HostClient hostClient, String vm) {
        this.stateCache = stateCache;
        this.actors = actors;
        this.hostClient = hostClient;
        this.vm = vm;
    }

    /**
     * Completes when the VM is not migrating: its migration was cancelled, or had gone too far and has finished. A VM
     * that does not exist or whose host is down is left to the caller.
     */
    static CompletionStage<Void> settle(StateCache stateCache, Hosts actors, HostClient hostClient, String vm) {
        return new MigrationCanceller(stateCache, actors, hostClient, vm).poll();
    }

    private CompletionStage<Void> poll() {
        return stateCache.shown().thenCompose(state -> {
            Placement place = state.placements().get(vm);
            return place != null && state.living().contains(place.host())
                    ? hostClient.look(place.host(), vm).thenCompose(view -> decide(state, place.host(), view))
                    : CompletableFuture.completedStage(null);
        });
    }

    private CompletionStage<Void> decide(ClusterState state, String host, Optional<VmView> view) {
        boolean late = !retry.failed();
        boolean inTransit =
                view.filter(seen -> seen.in(VmState.OUTGOING, VmState.INCOMING)).isPresent();
        // The host learns of a migration after the cluster state does, and drops the VM before this node hears why.
        boolean scheduled = state.goingTo(vm).isPresent()
                && view.filter(seen -> !seen.in(VmState.RUNNING, VmState.PAUSED, VmState.SLEEPING, VmState.GONE))
                        .isEmpty();
        if (inTransit && late) {
            throw new ClusterException(
                    ErrorCode.TIMEOUT,
                    "VM " + vm + " is still migrating: the migration could not be cancelled within " + LIMIT.toSeconds()
                            + " s. Check both hosts with 'stardust node ls', then try again");
        }
        if (state.goingTo(vm).filter(target -> !target.equals(host)).isPresent()) {
            source = host;
        }
        if (!late && state.isRelocating(vm)) { // Otherwise the VM could start on its new host after a stop.
            return stateCache
                    .change("cancelling the move of VM " + vm, now -> DrainPlan.cancelRelocation(now, vm))
                    .thenCompose(cancelled -> poll());
        }
        if (late || !(inTransit || scheduled)) {
            // If the VM has moved after all, the VMs that share its volumes must follow it.
            return host.equals(source) ? cancelLaterSteps() : CompletableFuture.completedStage(null);
        }
        return cancel(host).thenCompose(sent -> retry.later(this::poll, this::poll));
    }

    /** Polls again after a deletion, because the leader may already have repeated the cancelled step. */
    private CompletionStage<Void> cancelLaterSteps() {
        source = null;
        return MoveExecutor.cancelPending(stateCache, vm)
                .exceptionally(noMajority -> false)
                .thenCompose(deleted -> deleted ? poll() : CompletableFuture.completedStage(null));
    }

    /** The response does not matter: the next poll shows the result. */
    private CompletionStage<?> cancel(String host) {

        return MigrationClient.requestCancel(actors, host, vm).exceptionally(unanswered -> null);
    }
}
