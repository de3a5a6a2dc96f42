package dev.stardust.scheduler.move;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Resolves a step whose leader went down after it may have reserved the target, and before it responded. */
final class InterruptedStart {
    private InterruptedStart() {}

    /**
     * Completes if the step may have started, so that the caller follows it. Otherwise releases its reservation, which
     * would block the VM until it expires, and fails.
     */
    static CompletionStage<Void> resolve(Catalog catalog, HostDesk hosts, MoveStep.Transfer step) {
        return MigrationClient.progress(hosts.hosts(), step.source(), step.id(), "reading the progress of the move")
                .handle((progress, failure) -> failure == null && !progress.known())
                .thenCompose(unknown -> unknown ? release(catalog, step) : CompletableFuture.completedStage(null));
    }

    private static CompletionStage<Void> release(Catalog catalog, MoveStep.Transfer step) {
        return catalog.change("releasing a reservation", picture -> release(picture, step))
                .thenCompose(released -> catalog.current())
                .thenAccept(picture -> {
                    if (!step.hasArrived(picture) && !isRecorded(picture, step)) {
                        throw new ClusterException(
                                ErrorCode.TIMEOUT,
                                step.name() + " was not moved, because the leader went down or restarted: try again");
                    }
                });
    }

    private static Change<Void> release(Picture picture, MoveStep.Transfer step) {
        if (step instanceof MoveStep.Offline offline) {
            return offline.move().release(picture, "");
        }
        boolean reserved = picture.find(Kind.BOOKINGS, step.name())
                .filter(booking -> booking.attempt().equals(step.id()))
                .isPresent();
        return new Change<>(
                List.of(picture.unchanged(Kind.BOOKINGS, step.name()), picture.unchanged(Kind.MIGRATIONS, step.name())),
                reserved && !isRecorded(picture, step) ? List.of(Kind.BOOKINGS.delete(step.name())) : List.of(),
                null);
    }

    /** A source that has restarted may not know a migration that it has begun. */
    private static boolean isRecorded(Picture picture, MoveStep.Transfer step) {
        return picture.find(Kind.MIGRATIONS, step.name())
                .filter(migration -> migration.attempt().equals(step.id()))
                .isPresent();
    }
}
