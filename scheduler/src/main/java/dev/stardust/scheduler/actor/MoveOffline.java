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
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to move stopped VMs or an unused volume. The scheduler reserves the target. The source host then
 * runs the move and reports its progress. Internal: not part of the supported API.
 *
 * @param restarts the VMs that may be shut down for the move
 */
public record MoveOffline(OfflineMove move, Set<String> restarts, Terms terms, ActorRef<Scheduler.Decided> replyTo)
        implements SchedulerRequest, ClusterMessage {
    private static final Duration BEGIN_TIMEOUT = Duration.ofSeconds(10);

    @Override
    public WishPlan plan(Picture picture) {
        move.requireUnchanged(picture);
        for (String name : move.names()) {
            if (picture.goingTo(name).isPresent()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        (move.vms().isEmpty() ? "volume " + move.volumes().get(0) : "VM " + name)
                                + " is already being moved: wait for that move to finish");
            }
        }
        HostView target = HostView.of(picture).stream()
                .filter(host -> host.id().equals(move.target()))
                .findFirst()
                .orElseThrow(() -> new ClusterException(ErrorCode.NOT_FOUND, "the target host no longer exists"));
        Optional<String> obstacle =
                move.vms().isEmpty() ? target.closed() : target.obstacle(MovePlan.demandOf(picture, move.names()));
        if (obstacle.isPresent()) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "host " + target.name() + " " + obstacle.get() + ": choose another target host");
        }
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
