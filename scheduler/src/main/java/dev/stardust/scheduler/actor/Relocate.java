package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.migration.core.Attempt;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Keeping;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Moves a stopped VM with its disks off a drained host, and has the target start it. The booking reserves memory on the target and keeps
 * the source from starting the VM. If the booking expires during a long copy, the next attempt reuses the chunks that were stored.
 */
record Relocate(Attempt attempt, EventLog events, ActorRef<Scheduler.Decided> replyTo) implements Wish {
    private static final Keeping DISKS = new Keeping(false, true, 0);

    private MoveEntry booking() {
        return new MoveEntry(MoveEntry.RELOCATION + attempt.id(), attempt.target(), null);
    }

    @Override
    public WishPlan plan(Picture picture) {
        String vm = attempt.vm();
        if (!picture.isAt(vm, attempt.source(), attempt.epoch())
                || picture.goingTo(vm).isPresent()) {
            throw new ClusterException(ErrorCode.CONFLICT, "VM " + vm + " is moving already, or was removed");
        }
        if (picture.find(Kind.DRAINS, attempt.source()).isEmpty()) {
            throw new ClusterException(ErrorCode.CONFLICT, "the host of VM " + vm + " is no longer drained");
        }
        VmEntry entry = picture.vms().get(vm);
        Demand demand = Demand.of(picture, entry, entry.spec().needs());
        if (HostView.of(picture).stream()
                .noneMatch(host -> host.id().equals(attempt.target())
                        && host.obstacle(demand).isEmpty())) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "host " + picture.hostName(attempt.target()) + " can no longer take VM " + vm);
        }
        // Only while it is drained is the source sure to read the booking from the leader before it starts the VM.
        List<Compare> when =
                List.of(picture.unchanged(Kind.PLACEMENTS, vm), picture.unchanged(Kind.DRAINS, attempt.source()));
        return new WishPlan(
                Set.of(vm),
                List.of(),
                new Change<>(when, Move.book(vm, booking()), null),
                (catalog, hosts, progress) -> catalog.holding(() -> move(picture, catalog, hosts))
                        .exceptionallyCompose(
                                failure -> cancel(catalog, entry.spec().id(), failure)));
    }

    private CompletionStage<Void> move(Picture picture, Catalog catalog, HostDesk hosts) {
        return stoppedSince(picture, hosts)
                .thenCompose(since -> new SnapshotDesk(catalog, hosts)
                        .keep(picture, attempt.vm(), DISKS)
                        .thenCompose(saved -> stoppedSince(picture, hosts).thenCompose(still -> {
                            if (!still.equals(since)) {
                                throw new ClusterException(
                                        ErrorCode.CONFLICT, "it was started during the copy of its disks");
                            }
                            return catalog.change("moving VM " + attempt.vm(), now -> commit(now, saved.spec()));
                        })))
                .thenAccept(step -> events.addForVm(
                        step.vm(),
                        picture.idOf(step.vm()),
                        "given to " + picture.hostName(step.to()) + ": " + step.words()));
    }

    private CompletionStage<Long> stoppedSince(Picture picture, HostDesk hosts) {
        return hosts.look(attempt.source(), attempt.vm()).thenApply(view -> view.filter(
                        seen -> DrainPlan.isRelocatable(picture, seen))
                .map(VmView::sinceMs)
                .orElseThrow(() -> new ClusterException(ErrorCode.CONFLICT, "it no longer waits for a restart")));
    }

    private boolean isBooked(Picture now) {
        return now.find(Kind.BOOKINGS, attempt.vm()).equals(Optional.of(booking()));
    }

    private Change<FailoverPlan.Step> commit(Picture now, ResolvedSpec saved) {
        String vm = attempt.vm();
        if (!isBooked(now) || !now.isAt(vm, attempt.source(), attempt.epoch())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "its reservation expired or was cancelled during the copy of its disks");
        }
        if (!now.living().contains(attempt.target())) {
            throw new ClusterException(ErrorCode.REFUSED, "host " + now.hostName(attempt.target()) + " is down");
        }
        FailoverPlan.Step step = new FailoverPlan.Step(
                vm,
                now.placed(vm),
                attempt.target(),
                FailoverPlan.onSavedDisks(now.vms().get(vm), saved),
                "it was stopped on the drained host " + now.hostName(attempt.source()) + ", and moved with its disks");
        List<Compare> when = Stream.of(Kind.VMS, Kind.PLACEMENTS, Kind.BOOKINGS)
                .map(kind -> now.unchanged(kind, vm))
                .toList();
        return new Change<>(when, FailoverPlan.handOver(now, step), step);
    }

    private CompletionStage<Void> cancel(Catalog catalog, String vmId, Throwable failure) {
        String vm = attempt.vm();
        events.addForVm(vm, vmId, "was not moved off its drained host: " + Causes.text(failure));
        return catalog.change(
                        "cancelling the move of VM " + vm,
                        now -> new Change<Void>(
                                List.of(now.unchanged(Kind.BOOKINGS, vm)),
                                isBooked(now) ? List.of(Kind.BOOKINGS.delete(vm)) : List.<Op>of(),
                                null))
                .thenCompose(done -> CompletableFuture.failedStage(failure));
    }
}
