package dev.stardust.scheduler.actor;

import dev.stardust.cluster.background.Background;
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
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Keeping;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to move a stopped VM with its disks off a drained host, and to start it on the target. A
 * reservation holds memory on the target and keeps the source from starting the VM. It is renewed until the copy is
 * complete. The disks pass through the chunk store, so {@link MoveOffline} replaces this once all nodes support it.
 *
 * @param resize returns an entry whose disks have the sizes of its revision
 */
record Relocate(
        Attempt attempt,
        EventLog events,
        Function<VmEntry, CompletionStage<VmEntry>> resize,
        ActorRef<Scheduler.Decided> replyTo)
        implements SchedulerRequest {
    private static final Keeping DISKS = new Keeping(false, true, 0);

    private MoveEntry reservation() {
        return new MoveEntry(MoveEntry.RELOCATION + attempt.id(), attempt.target(), null);
    }

    @Override
    public WishPlan plan(Picture picture) {
        String vm = attempt.vm();
        if (!picture.isAt(vm, attempt.source(), attempt.epoch())
                || picture.goingTo(vm).isPresent()) {
            throw new ClusterException(ErrorCode.CONFLICT, "VM " + vm + " is already being moved, or was removed");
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
        // The source must still be drained: only then does it read the reservation from the leader before it starts the
        // VM.
        List<Compare> when =
                List.of(picture.unchanged(Kind.PLACEMENTS, vm), picture.unchanged(Kind.DRAINS, attempt.source()));
        return new WishPlan(
                Set.of(vm),
                List.of(),
                new Change<>(when, reservation().reserve(vm), null),
                (catalog, hosts, progress) -> {
                    CompletionStage<Void> moved = catalog.holding(() -> move(picture, catalog, hosts));
                    renewUntil(moved.toCompletableFuture(), catalog);
                    return moved.exceptionallyCompose(
                            failure -> fail(catalog, entry.spec().id(), failure));
                });
    }

    private CompletionStage<Void> move(Picture picture, Catalog catalog, HostDesk hosts) {
        return stoppedSince(picture, hosts)
                .thenCompose(since -> new SnapshotDesk(catalog, hosts)
                        .keep(picture, attempt.vm(), DISKS)
                        .thenCompose(saved -> grown(picture.vms().get(attempt.vm()), saved.spec()))
                        .thenCompose(saved -> stoppedSince(picture, hosts).thenCompose(still -> {
                            if (!still.equals(since)) {
                                throw new ClusterException(
                                        ErrorCode.CONFLICT, "it was started while its disks were being copied");
                            }
                            return catalog.change("moving VM " + attempt.vm(), now -> commit(now, saved));
                        })))
                .thenAccept(step -> Failover.logHandOver(events, picture, step));
    }

    /** Applies a disk growth that waits for the next boot. The larger disks in the entry lack the writes since the VM's restore. */
    CompletionStage<ResolvedSpec> grown(VmEntry entry, ResolvedSpec saved) {
        return resize.apply(FailoverPlan.onSavedDisks(entry, saved))
                .thenApply(sized -> saved.withSystem(sized.spec().disks(), saved.linux(), saved.workload()));
    }

    private CompletionStage<Long> stoppedSince(Picture picture, HostDesk hosts) {
        return hosts.look(attempt.source(), attempt.vm()).thenApply(view -> view.filter(
                        seen -> DrainPlan.isRelocatable(picture, seen))
                .map(VmView::sinceMs)
                .orElseThrow(() -> new ClusterException(ErrorCode.CONFLICT, "it is no longer waiting for a restart")));
    }

    private boolean isReserved(Picture now) {
        return now.find(Kind.BOOKINGS, attempt.vm()).equals(Optional.of(reservation()));
    }

    Change<FailoverPlan.Step> commit(Picture now, ResolvedSpec saved) {
        String vm = attempt.vm();
        if (!isReserved(now) || !now.isAt(vm, attempt.source(), attempt.epoch())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "its reservation expired or was cancelled while its disks were being copied");
        }
        if (!now.living().contains(attempt.target())) {
            throw new ClusterException(ErrorCode.REFUSED, "host " + now.hostName(attempt.target()) + " is down");
        }
        FailoverPlan.Step step = new FailoverPlan.Step(
                vm,
                now.placed(vm),
                attempt.target(),
                FailoverPlan.onSavedDisks(now.vms().get(vm), saved),
                "it was moved with its disks from the drained host " + now.hostName(attempt.source())
                        + (DrainPlan.movesByRestart(now.vms().get(vm))
                                ? ", and restarted"
                                : ", where it was not running"));
        List<Compare> when = Stream.of(Kind.VMS, Kind.PLACEMENTS, Kind.BOOKINGS)
                .map(kind -> now.unchanged(kind, vm))
                .toList();
        return new Change<>(when, FailoverPlan.handOver(now, step), step);
    }

    /**
     * Writes nothing if the reservation no longer belongs to this attempt: the move was cancelled, and another may have
     * started.
     */
    private Change<Void> whileReserved(Picture now, List<Op> ops) {
        return new Change<>(
                List.of(now.unchanged(Kind.BOOKINGS, attempt.vm()), now.unchanged(Kind.DRAINS, attempt.source())),
                isReserved(now) ? ops : List.of(),
                null);
    }

    private void renewUntil(CompletableFuture<?> moved, Catalog catalog) {
        Background.shared().after("reservation", MoveEntry.RESERVATION_TTL_MS / 3, () -> {
            if (!moved.isDone()) {
                // A failed renewal is retried before the reservation expires.
                catalog.change("renewing the reservation of VM " + attempt.vm(), this::renewal);
                renewUntil(moved, catalog);
            }
        });
    }

    /**
     * After {@code node ready} the reservation is left to expire, so that a slow copy does not delay the VM's restart.
     */
    Change<Void> renewal(Picture now) {
        boolean drained = now.find(Kind.DRAINS, attempt.source()).isPresent();
        return whileReserved(now, drained ? reservation().reserve(attempt.vm()) : List.of());
    }

    /** Releases the reservation, and records the cause for {@code drain} to report. */
    Change<Void> failure(Picture now, String cause) {
        List<Op> ops =
                new ArrayList<>(DrainPlan.cancelRelocation(now, attempt.vm()).then());
        ops.addAll(DrainEntry.recordFailure(now, attempt.source(), List.of(attempt.vm()), cause));
        return whileReserved(now, ops);
    }

    private CompletionStage<Void> fail(Catalog catalog, String vmId, Throwable failure) {
        String cause = Causes.text(failure);
        events.addForVm(attempt.vm(), vmId, "could not be moved off its drained host: " + cause);
        return catalog.change("cancelling the move of VM " + attempt.vm(), now -> failure(now, cause))
                .thenCompose(done -> CompletableFuture.failedStage(failure));
    }
}
