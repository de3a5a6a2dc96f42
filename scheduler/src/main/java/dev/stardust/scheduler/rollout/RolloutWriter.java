package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.deploy.Replacement;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.RouteClaims;
import dev.stardust.vm.state.StateCache;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** Writes a rollout's progress to the cluster state, as long as this node leads and the rollout is not cancelled. */
public final class RolloutWriter {
    /**
     * Signals that this node cannot continue the rollout. The rollout stays in the cluster state, and the leader
     * resumes it.
     */
    public static final class HandedOver extends RuntimeException {
        private static final long serialVersionUID = 1L;

        public HandedOver(Throwable cause) {
            super("the deploy was interrupted on this node; the leader will resume it", cause);
        }
    }

    private final StateCache stateCache;
    private final Rollout rollout;
    private final OptionalLong term;

    RolloutWriter(StateCache stateCache, Rollout rollout) {
        this.stateCache = stateCache;
        this.rollout = rollout;
        this.term = stateCache.leaderTerm();
    }

    ClusterException cancelled() {
        ClusterState now = stateCache.now();
        if (now.find(Kind.DEPLOYMENTS, rollout.deployment()).isPresent()) {
            return new ClusterException(
                    ErrorCode.CONFLICT,
                    "the deploy of " + rollout.deployment() + " has stopped: "
                            + now.find(Kind.ROLLOUTS, rollout.deployment())
                                    .filter(RolloutEntry::wasAbandoned)
                                    .map(RolloutEntry::failure)
                                    .orElse(Replacement.REASON));
        }
        return new ClusterException(
                ErrorCode.CONFLICT, "deployment " + rollout.deployment() + " was removed during the deploy");
    }

    /** Throws if this node has lost the leadership or the rollout was cancelled. */
    ClusterState requireOwnership(ClusterState state) {
        if (rollout.isStored() && (term.isEmpty() || !term.equals(stateCache.leaderTerm()))) {
            throw new HandedOver(null);
        }
        if (rollout.isCancelled(state)) {
            throw cancelled();
        }
        return state;
    }

    CompletionStage<Void> write(String what, Function<ClusterState, Change<Void>> decide) {
        return stateCache.change(what, state -> {
            Change<Void> change = decide.apply(requireOwnership(state));
            List<Compare> when = new ArrayList<>(change.when());
            if (rollout.isStored()) {
                when.add(new Compare.InTerm(term.orElseThrow()));
                when.add(state.unchanged(Kind.ROLLOUTS, rollout.deployment()));
            }
            return RouteClaims.following(state, rollout.deployment(), new Change<>(when, change.then(), null));
        });
    }

    /** Writes the entries that a {@link LargeRollout} has yet to write. */
    CompletionStage<Void> writeEntries() {
        if (!rollout.isBatched()) {
            return CompletableFuture.completedStage(null);
        }
        String deployment = rollout.deployment();
        return stateCache
                .current()
                .thenCompose(now ->
                        requireOwnership(now).all(Kind.ROLLOUTS).get(deployment).unwritten() == null
                                ? CompletableFuture.completedStage(null)
                                : write(
                                                "storing the VMs of " + deployment,
                                                state -> LargeRollout.writeNext(state, deployment))
                                        .thenCompose(written -> writeEntries()));
    }
}
