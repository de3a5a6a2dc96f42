package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.scheduler.deploy.Replacement;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** Writes a rollout's progress to the cluster state, as long as this node leads and the rollout is not cancelled. */
final class RolloutWriter {
    /**
     * Signals that this node cannot continue the rollout. The rollout stays in the cluster state, and the leader
     * resumes it.
     */
    static final class HandedOver extends RuntimeException {
        private static final long serialVersionUID = 1L;

        HandedOver(Throwable cause) {
            super("the deploy was interrupted on this node; the leader will resume it", cause);
        }
    }

    private final Catalog catalog;
    private final Rollout rollout;
    private final OptionalLong term;

    RolloutWriter(Catalog catalog, Rollout rollout) {
        this.catalog = catalog;
        this.rollout = rollout;
        this.term = catalog.leaderTerm();
    }

    ClusterException cancelled() {
        if (catalog.now().find(Kind.DEPLOYMENTS, rollout.deployment()).isPresent()) {
            return new ClusterException(
                    ErrorCode.CONFLICT,
                    "the deploy of " + rollout.deployment() + " has stopped: " + Replacement.REASON);
        }
        return new ClusterException(
                ErrorCode.CONFLICT, "deployment " + rollout.deployment() + " was removed during the deploy");
    }

    /** Throws if this node has lost the leadership or the rollout was cancelled. */
    Picture requireOwnership(Picture picture) {
        if (rollout.isStored() && (term.isEmpty() || !term.equals(catalog.leaderTerm()))) {
            throw new HandedOver(null);
        }
        if (rollout.isCancelled(picture)) {
            throw cancelled();
        }
        return picture;
    }

    CompletionStage<Void> write(String what, Function<Picture, Change<Void>> decide) {
        return catalog.change(what, picture -> {
            Change<Void> change = decide.apply(requireOwnership(picture));
            List<Compare> when = new ArrayList<>(change.when());
            if (rollout.isStored()) {
                when.add(new Compare.InTerm(term.orElseThrow()));
                when.add(picture.unchanged(Kind.ROLLOUTS, rollout.deployment()));
            }
            return new Change<>(when, change.then(), null);
        });
    }

    /** Writes the entries that a {@link LargeRollout} has yet to write. */
    CompletionStage<Void> writeEntries() {
        if (!rollout.isBatched()) {
            return CompletableFuture.completedStage(null);
        }
        String deployment = rollout.deployment();
        return catalog.current()
                .thenCompose(now ->
                        requireOwnership(now).all(Kind.ROLLOUTS).get(deployment).unwritten() == null
                                ? CompletableFuture.completedStage(null)
                                : write(
                                                "storing the VMs of " + deployment,
                                                picture -> LargeRollout.writeNext(picture, deployment))
                                        .thenCompose(written -> writeEntries()));
    }
}
