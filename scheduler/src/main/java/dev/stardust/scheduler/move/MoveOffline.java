package dev.stardust.scheduler.move;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.migration.offline.OfflineMoves;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to move stopped VMs or an unused volume, or to copy volumes. The scheduler reserves the target. The source host then
 * runs the move and reports its progress.
 *
 * @param restarts the VMs that may be shut down for the move
 */
public record MoveOffline(
        OfflineMove move, Set<String> restarts, MigrationOptions terms, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    private static final Duration BEGIN_TIMEOUT = Duration.ofSeconds(10);

    @Override
    public boolean reserves() {
        return true;
    }

    @Override
    public RequestPlan plan(ClusterState state) {
        move.requireUnchanged(state);
        for (String vm : move.vms().keySet()) {
            if (state.goingTo(vm).isPresent()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "VM " + vm + " is already being moved: wait for that move to finish");
            }
        }
        move.allVolumes(state).forEach(volume -> MovePlan.requireNotMoving(state, volume));
        List<HostView> all = HostView.of(state);
        HostView target = HostView.find(all, move.target());
        MovePlan.requireNoObstacle(
                target,
                move.onlyVolumes() ? target.closed() : target.obstacle(MovePlan.demandOf(state, all, move.names())));
        return new RequestPlan(
                move.vms().keySet(),
                List.of(),
                move.reserve(state),
                (stateCache, hosts, progress) -> begin(stateCache, hosts));
    }

    private CompletionStage<Void> begin(StateCache stateCache, HostClient hosts) {
        return hosts.hosts()
                .<Migrations.Command, Migrations.Response>ask(
                        move.source(),
                        OfflineMoves.NAME,
                        BEGIN_TIMEOUT,
                        "starting the move",
                        told -> new OfflineMoves.Begin(move, restarts, terms, told))
                .<Void>thenApply(begun -> null)
                .exceptionallyCompose(failure -> stateCache
                        .change("cancelling a move", now -> move.release(now, ""))
                        .thenCompose(released -> CompletableFuture.failedStage(failure)));
    }
}
