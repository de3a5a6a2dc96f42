package dev.stardust.scheduler.move;

import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Cleans up after a leader that went down when it may have reserved a step's target, but not yet told the source. */
final class InterruptedStart {
    private InterruptedStart() {}

    /**
     * Releases the step's reservation if the source does not know the step. The stage never fails, because a reservation
     * that stays expires by itself.
     */
    static CompletionStage<Void> release(Catalog catalog, HostDesk hosts, MoveStep step) {
        return MigrationClient.progress(hosts.hosts(), step.source(), step.id(), "reading the progress of the move")
                .thenCompose(progress -> progress.known()
                        ? CompletableFuture.<Void>completedStage(null)
                        : catalog.change("releasing a reservation", picture -> release(picture, step)))
                .exceptionally(failure -> null);
    }

    private static Change<Void> release(Picture picture, MoveStep step) {
        if (step instanceof MoveStep.Offline offline) {
            return offline.move().release(picture, "");
        }
        String vm = step.name();
        boolean unused = picture.find(Kind.BOOKINGS, vm)
                .filter(booking -> booking.attempt().equals(step.id()) && OfflineMove.mayRelease(picture, vm, booking))
                .isPresent();
        return new Change<>(
                List.of(picture.unchanged(Kind.BOOKINGS, vm), picture.unchanged(Kind.MIGRATIONS, vm)),
                unused ? List.of(Kind.BOOKINGS.delete(vm)) : List.of(),
                null);
    }
}
