package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.core.Terms;
import dev.stardust.migration.offline.OfflineMoves;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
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
public record MoveOffline(OfflineMove move, Set<String> restarts, Terms terms, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    private static final Duration BEGIN_TIMEOUT = Duration.ofSeconds(10);

    @Override
    public boolean reserves() {
        return true;
    }

    @Override
    public WishPlan plan(Picture picture) {
        move.requireUnchanged(picture);
        for (String vm : move.vms().keySet()) {
            if (picture.goingTo(vm).isPresent()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "VM " + vm + " is already being moved: wait for that move to finish");
            }
        }
        move.allVolumes(picture).forEach(volume -> MovePlan.requireNotMoving(picture, volume));
        List<HostView> all = HostView.of(picture);
        HostView target = HostView.find(all, move.target());
        MovePlan.requireNoObstacle(
                target,
                move.onlyVolumes() ? target.closed() : target.obstacle(MovePlan.demandOf(picture, all, move.names())));
        return new WishPlan(
                move.vms().keySet(),
                List.of(),
                move.reserve(picture),
                (catalog, hosts, progress) -> begin(catalog, hosts));
    }

    private CompletionStage<Void> begin(Catalog catalog, HostDesk hosts) {
        return hosts.hosts()
                .<Migrations.Command, Migrations.Answer>ask(
                        move.source(),
                        OfflineMoves.NAME,
                        BEGIN_TIMEOUT,
                        "starting the move",
                        told -> new OfflineMoves.Begin(move, restarts, terms, told))
                .<Void>thenApply(begun -> null)
                .exceptionallyCompose(failure -> catalog.change("cancelling a move", now -> move.release(now, ""))
                        .thenCompose(released -> CompletableFuture.failedStage(failure)));
    }
}
