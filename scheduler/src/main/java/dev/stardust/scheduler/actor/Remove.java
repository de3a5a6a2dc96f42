package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.actor.GracefulStop;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.StopCause;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.DiskReplicas;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.VmEntry;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to remove a VM, first from its host and then from the cluster state. A dead host discards its
 * copy of the VM when it returns.
 *
 * @param force whether to remove the VM even if it is running or its host is dead
 */
public record Remove(String vm, boolean force, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    private static final Duration REMOVE_TIMEOUT = Duration.ofSeconds(30);

    /** How long a guest may take to flush its volumes. This is slightly longer than it gets after its command exits. */
    private static final Duration WRITE_LIMIT = Duration.ofSeconds(12);

    /** The grace period for the guest's command. It is short, because only the volumes matter. */
    private static final int GRACE_PERIOD_S = 3;

    private static final StopCause REMOVAL = new StopCause(StopCause.Kind.REQUEST, "it is being removed");
    /** Lets the host cancel a migration that has just begun. Not for a guest with writable volumes, which must flush them. */
    private static final StopCause FORCED = new StopCause(StopCause.Kind.UNWANTED, REMOVAL.text());

    @Override
    public WishPlan plan(Picture picture) {
        Placement place = picture.placed(vm);
        VmEntry entry = picture.vms().get(vm);
        if (!force) {
            picture.requireAlive(vm);
        }
        boolean alive = picture.stateOf(place.host()) == HostState.ALIVE;
        // The plan locks no VMs, so that a VM can be removed while its start hangs.
        return new WishPlan(
                Set.of(), List.of(), new Change<>(List.of(), List.of(), null), (catalog, hosts, progress) -> {
                    CompletionStage<Void> gone = alive
                            ? removeFromHost(hosts, picture, place.host(), entry)
                            : CompletableFuture.completedFuture(null);
                    return gone.thenCompose(done -> deleteEntries(catalog, place, entry));
                });
    }

    private CompletionStage<Void> removeFromHost(HostDesk hosts, Picture picture, String host, VmEntry entry) {
        boolean writes = entry.spec().extras().volumes().stream().anyMatch(v -> !v.readOnly())
                || !entry.spec().extras().shares().isEmpty();
        return hosts.find(host, vm)
                .thenCompose(view -> {
                    boolean runs = view.filter(v -> v.in(VmState.RUNNING, VmState.PAUSED, VmState.SLEEPING))
                            .isPresent();
                    if (!force
                            && (runs || view.filter(v -> v.in(VmState.STARTING)).isPresent())) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "cannot remove VM " + vm + ": it is "
                                        + (runs ? view.get().state() : "running")
                                        + ". Stop it first, or run 'stardust rm --force " + vm + "'");
                    }
                    boolean stops = view.filter(v -> v.in(VmState.STOPPING)).isPresent();
                    return writes && (runs || stops)
                            ? flushVolumes(hosts, picture, entry)
                            : CompletableFuture.<Void>completedFuture(null);
                })
                .thenCompose(done -> hosts.tell(
                        host,
                        vm,
                        REMOVE_TIMEOUT,
                        told -> new HostActor.Act(
                                vm, HostActor.Verb.REMOVE, null, force && !writes ? FORCED : null, told)))
                .thenAccept(reply -> {
                    if (reply.code() != ErrorCode.NOT_FOUND) {
                        reply.orThrow();
                    }
                });
    }

    /** Shuts the guest down, so that it flushes its volumes. The removal continues if that fails or takes too long. */
    private CompletionStage<Void> flushVolumes(HostDesk hosts, Picture picture, VmEntry entry) {
        // A guest without the agent needs its whole grace period for the flush.
        Integer timeS = force && entry.spec().linux() != null ? GRACE_PERIOD_S : null;
        Duration limit = WRITE_LIMIT.plusSeconds(force ? 0 : entry.spec().patienceS());
        return new GracefulStop(hosts, picture, vm, timeS, REMOVAL)
                .send()
                .toCompletableFuture()
                .orTimeout(limit.toMillis(), TimeUnit.MILLISECONDS)
                .handle((reply, failure) -> null);
    }

    private CompletionStage<Void> deleteEntries(Catalog catalog, Placement place, VmEntry entry) {
        return catalog.change("removing VM " + vm, picture -> {
            if (!picture.placements().containsKey(vm)) {
                return new Change<>(List.of(), List.of(), null); // A concurrent removal has finished first.
            }
            if (!place.equals(picture.placements().get(vm))) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "VM " + vm + " moved to another host during the removal: try again");
            }
            // Another request may have removed the VM meanwhile and created a new VM of the same name.
            boolean same = picture.vms().get(vm).spec().isSameVm(entry.spec());
            return new Change<>(
                    List.of(picture.unchanged(Kind.PLACEMENTS, vm)), same ? deleteOps(picture, vm) : List.of(), null);
        });
    }

    /** Returns the operations that delete a VM from the cluster state. */
    static List<Op> deleteOps(Picture picture, String vm) {
        Stream<Op> entries = Stream.of(
                        Kind.VMS,
                        Kind.PLACEMENTS,
                        Kind.MIGRATIONS,
                        Kind.BOOKINGS,
                        Kind.RESIZES,
                        Kind.GUARDS,
                        Kind.ARRIVALS,
                        Kind.GC_STATS,
                        Kind.ADDRESSES,
                        Kind.SERVING,
                        Kind.MEMORIES)
                .map(kind -> kind.delete(vm));
        return Stream.concat(entries, DiskReplicas.deleteAll(picture, vm).stream())
                .toList();
    }
}
