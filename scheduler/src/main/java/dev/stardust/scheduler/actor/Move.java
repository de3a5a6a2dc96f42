package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.Terms;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.actor.GcRequest;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.catalog.ArrivalEntry;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ReadOnlyCopy;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.spec.VolumeMount;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to live-migrate a VM. The scheduler reserves memory on the target host. The source host then runs
 * the migration and reports its progress.
 *
 * @param attempt identifies the migration
 * @param why a phrase that gives the reason, such as "because node-1 is drained"; null if a user requested the
 *     migration
 * @param terms the migration options; null for the defaults
 */
public record Move(Attempt attempt, String why, Terms terms, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    /** A garbage collection in the guest must leave time to start the migration before the reservation expires. */
    private static final int MAX_GC_S = 40;

    private static final Duration WAKE_TIMEOUT = Duration.ofSeconds(10);

    /** The source may have to wake the VM first. */
    private static final Duration BEGIN_TIMEOUT = Duration.ofSeconds(40);

    @Override
    public boolean reserves() {
        return true;
    }

    @Override
    public WishPlan plan(Picture picture) {
        return planAt(picture, null);
    }

    /** See {@link ArrivalEntry} for {@code rebalancedAtMs}. */
    WishPlan planAt(Picture picture, Long rebalancedAtMs) {
        String name = attempt.vm();
        VmEntry vm = picture.vms().get(name);
        HostView target = HostView.of(picture).stream()
                .filter(host -> host.id().equals(attempt.target()))
                .findFirst()
                .orElse(null);
        if (vm == null || target == null) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "cannot migrate VM " + name + ": the VM or the target host " + attempt.target()
                            + " no longer exists");
        }
        if (picture.goingTo(name).isPresent()
                || !new Placement(attempt.source(), attempt.epoch())
                        .equals(picture.placements().get(name))) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "VM " + name + " is already being migrated: wait for that migration to finish");
        }
        picture.requireMovable(name);
        List<VolumeMount> mounts = vm.spec().extras().volumes();
        mounts.forEach(mount -> requireReady(picture, mount, target));
        target.closed()
                .or(() -> picture.unfit(vm, target.id()))
                .or(() -> Overcommit.shortage(picture, target.id()))
                .or(() -> target.forbidden(Demand.of(picture, vm, "")))
                .or(() -> target.cpus().obstacle(vm.mostCpus()))
                .ifPresent(obstacle -> {
                    throw new ClusterException(
                            ErrorCode.REFUSED,
                            "host " + target.name() + " " + obstacle + ": choose another target host");
                });
        int needMib = Overcommit.needMib(picture, vm, target.id());
        if (target.freeMib() < needMib) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "host " + target.name() + " has " + target.freeMib() + " MiB of memory free, but VM " + name
                            + " needs " + needMib + " MiB: choose another target host");
        }
        List<Op> book = new ArrayList<>(new MoveEntry(attempt.id(), attempt.target(), null).reserve(name));
        book.add(Kind.ARRIVALS.put(
                name,
                new ArrivalEntry(
                        attempt.epoch() + 1,
                        "it was migrated from " + picture.hostName(attempt.source()) + ", "
                                + (why == null ? "at a user's request" : why),
                        null,
                        rebalancedAtMs,
                        attempt.source(),
                        System.currentTimeMillis())));
        List<Compare> when = new ArrayList<>(List.of(picture.unchanged(Kind.PLACEMENTS, name)));
        mounts.stream().filter(VolumeMount::readOnly).forEach(mount -> {
            // From now on, the VM's reservation keeps the target's copy.
            when.add(picture.unchanged(Kind.VOLUMES, mount.name()));
            book.add(Kind.BOOKINGS.delete(MoveEntry.nameOfVolume(mount.name())));
        });
        return new WishPlan(
                Set.of(name), List.of(), new Change<>(when, book, null), (catalog, hosts, progress) -> prepare(
                                hosts, picture)
                        .thenCompose(prepared -> begin(catalog, hosts, vm, picture.find(Kind.ARRIVALS, name))));
    }

    private void requireReady(Picture picture, VolumeMount mount, HostView target) {
        MovePlan.requireNotMoving(picture, mount.name());
        if (!mount.readOnly()) {
            ReadOnlyCopy.requireNone(picture, mount.name());
        } else if (!OfflineMove.isOn(picture, mount.name(), target.id())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot migrate VM " + attempt.vm() + ": host " + target.name()
                            + " has no copy of its read-only volume " + mount.name() + ". Try again");
        }
    }

    /** The source itself wakes a sleeping VM, and the target puts it back to sleep. */
    private CompletionStage<?> prepare(HostDesk hosts, Picture picture) {
        return hosts.look(attempt.source(), attempt.vm()).thenCompose(view -> {
            boolean staysSuspended = view.filter(vm -> vm.in(VmState.SLEEPING) || vm.pausedByUser())
                    .isPresent();
            return staysSuspended
                    ? CompletableFuture.completedStage(null)
                    : wake(hosts)
                            .thenCompose(awake ->
                                    GcRequest.before(GcPolicy.MIGRATION, hosts, picture, attempt.vm(), MAX_GC_S))
                            .thenAccept(collected -> {});
        });
    }

    /** The reservation keeps the VM awake. If it does not wake, its host refuses the migration. */
    private CompletionStage<?> wake(HostDesk hosts) {
        return hosts.tell(
                attempt.source(),
                attempt.vm(),
                WAKE_TIMEOUT,
                told -> new HostActor.Act(attempt.vm(), HostActor.Verb.WAKE, told));
    }

    private CompletionStage<Void> begin(Catalog catalog, HostDesk hosts, VmEntry vm, Optional<ArrivalEntry> arrival) {
        String spec = Json.write(vm.spec());
        return hosts.hosts()
                .<Migrations.Command, Migrations.Answer>ask(
                        attempt.source(),
                        Migrations.NAME,
                        BEGIN_TIMEOUT,
                        "starting the migration of " + attempt.vm(),
                        told -> new Migrations.Migrate(attempt, spec, terms, told))
                .thenCompose(answer -> answer.code() == null
                        ? CompletableFuture.completedFuture(null)
                        : releaseReservation(catalog, arrival).thenApply(done -> {
                            throw new ClusterException(answer.code(), answer.message());
                        }));
    }

    /** Releases the reservation of a migration that the source refused, and restores the VM's placement reason. */
    private CompletionStage<Void> releaseReservation(Catalog catalog, Optional<ArrivalEntry> arrival) {
        String vm = attempt.vm();
        Op restore = arrival.<Op>map(before -> Kind.ARRIVALS.put(vm, before)).orElse(Kind.ARRIVALS.delete(vm));
        return catalog.change(
                "releasing a memory reservation",
                picture -> new Change<>(
                        List.of(picture.unchanged(Kind.PLACEMENTS, vm)),
                        picture.isAt(vm, attempt.source(), attempt.epoch())
                                ? List.of(Kind.BOOKINGS.delete(vm), restore)
                                : List.of(Kind.BOOKINGS.delete(vm)),
                        null));
    }
}
