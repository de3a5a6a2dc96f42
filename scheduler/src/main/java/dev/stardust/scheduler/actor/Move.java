package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.Terms;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.ArrivalEntry;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.VmEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Move a VM to another host while it runs. Room is kept for it there; the host that it leaves does the rest, and is whom to
 * ask how far that is.
 *
 * @param attempt what to know the migration by
 * @param why words that follow "it was moved"; null if somebody asked for just that
 * @param terms null for the usual ones
 */
public record Move(Attempt attempt, String why, Terms terms, ActorRef<Scheduler.Decided> replyTo)
        implements Wish, ClusterMessage {
    /** What a migration may take to be written down; a booking whose migration never is ends by itself. */
    static final long BOOKED_MS = 60_000;

    private static final Duration BEGIN_TIMEOUT = Duration.ofSeconds(10);

    /** One on the usual terms. */
    public Move(Attempt attempt, String why, ActorRef<Scheduler.Decided> replyTo) {
        this(attempt, why, null, replyTo);
    }

    /** One that somebody asked for. */
    public Move(Attempt attempt, ActorRef<Scheduler.Decided> replyTo) {
        this(attempt, null, replyTo);
    }

    @Override
    public WishPlan plan(Picture picture) {
        String name = attempt.vm();
        VmEntry vm = picture.vms().get(name);
        HostView target = HostView.of(picture).stream()
                .filter(host -> host.id().equals(attempt.target()))
                .findFirst()
                .orElse(null);
        if (vm == null || target == null) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND, "VM " + name + " or host " + attempt.target() + " is not there any more");
        }
        if (picture.goingTo(name).isPresent()
                || !new Placement(attempt.source(), attempt.epoch())
                        .equals(picture.placements().get(name))) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "VM " + name + " is being migrated already: wait until that is over");
        }
        picture.requireMovable(name);
        target.closed()
                .or(() -> picture.unfit(vm, target.id()))
                .or(() -> target.forbidden(Demand.of(picture, vm, "")))
                .ifPresent(obstacle -> {
                    throw new ClusterException(
                            ErrorCode.REFUSED, "host " + target.name() + " " + obstacle + ": choose another");
                });
        int needMib = picture.costMib(vm, target.id());
        if (target.freeMib() < needMib) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "host " + target.name() + " has " + target.freeMib() + " MiB free, VM " + name + " needs "
                            + needMib);
        }
        List<Op> book = new ArrayList<>(book(name, new MoveEntry(attempt.id(), attempt.target(), null)));
        book.add(Kind.ARRIVALS.put(
                name,
                new ArrivalEntry(
                        attempt.epoch() + 1,
                        "it was moved from " + picture.hostName(attempt.source()) + ", "
                                + (why == null ? "as somebody asked" : why))));
        return new WishPlan(
                Set.of(name),
                List.of(),
                new Change<>(List.of(picture.unchanged(Kind.PLACEMENTS, name)), book, null),
                (catalog, hosts, progress) -> begin(catalog, hosts, vm, picture.find(Kind.ARRIVALS, name)));
    }

    /** Returns the operations that reserve memory for a VM on another host for a limited time. */
    static List<Op> book(String vm, MoveEntry booking) {
        String lease = "moving-" + vm;
        return List.of(
                new Op.LeaseRenew(lease, BOOKED_MS),
                new Op.Put(Kind.BOOKINGS.key(vm), Kind.BOOKINGS.write(booking), lease));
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
                        : unbook(catalog, arrival).thenApply(done -> {
                            throw new ClusterException(answer.code(), answer.message());
                        }));
    }

    /** Undoes the plan of a migration that the source refused. */
    private CompletionStage<Void> unbook(Catalog catalog, Optional<ArrivalEntry> arrival) {
        String vm = attempt.vm();
        Op restore = arrival.<Op>map(before -> Kind.ARRIVALS.put(vm, before)).orElse(Kind.ARRIVALS.delete(vm));
        return catalog.change(
                "giving room back",
                picture -> new Change<>(
                        List.of(picture.unchanged(Kind.PLACEMENTS, vm)),
                        picture.isAt(vm, attempt.source(), attempt.epoch())
                                ? List.of(Kind.BOOKINGS.delete(vm), restore)
                                : List.of(Kind.BOOKINGS.delete(vm)),
                        null));
    }
}
