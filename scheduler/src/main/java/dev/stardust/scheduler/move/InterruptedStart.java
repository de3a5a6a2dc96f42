package dev.stardust.scheduler.move;

import dev.stardust.cluster.kv.Change;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.state.StateCache;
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
    static CompletionStage<Void> release(StateCache stateCache, HostClient hosts, MoveStep step) {
        return MigrationClient.progress(hosts.hosts(), step.source(), step.id(), "reading the progress of the move")
                .thenCompose(progress -> progress.known()
                        ? CompletableFuture.<Void>completedStage(null)
                        : stateCache.change("releasing a reservation", state -> release(state, step)))
                .exceptionally(failure -> null);
    }

    private static Change<Void> release(ClusterState state, MoveStep step) {
        if (step instanceof MoveStep.Offline offline) {
            return offline.move().release(state, "");
        }
        String vm = step.name();
        boolean unused = state.find(Kind.BOOKINGS, vm)
                .filter(booking -> booking.attempt().equals(step.id()) && OfflineMove.mayRelease(state, vm, booking))
                .isPresent();
        return new Change<>(
                List.of(state.unchanged(Kind.BOOKINGS, vm), state.unchanged(Kind.MIGRATIONS, vm)),
                unused ? List.of(Kind.BOOKINGS.delete(vm)) : List.of(),
                null);
    }
}
