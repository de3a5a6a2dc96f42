package dev.stardust.scheduler.rollout;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.deploy.VmRemoval;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.GracefulStop;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.HostState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.RouteClaims;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to remove a VM, first from its host and then from the cluster state. A dead host discards its
 * copy of the VM when it returns.
 *
 * @param force whether to remove the VM even if it is running or its host is dead
 * @param owner if not null, only the VM with this {@link ExpiryEntry#identity} is removed
 */
public record Remove(
        String vm,
        boolean force,
        ActorRef<SchedulerResponse> replyTo,
        @JsonInclude(JsonInclude.Include.NON_NULL) String owner)
        implements SchedulerRequest, ClusterMessage {
    private static final Duration REMOVE_TIMEOUT = Duration.ofSeconds(30);

    /** How long a guest may take to flush its volumes. This is slightly longer than it gets after its command exits. */
    private static final Duration WRITE_LIMIT = Duration.ofSeconds(12);

    /** The grace period for the guest's command. It is short, because only the volumes matter. */
    private static final int GRACE_PERIOD_S = 3;

    private static final StopCause REMOVAL = new StopCause(StopCause.Kind.REQUEST, "it is being removed");
    /** Lets the host cancel a migration that has just begun. Not for a guest with writable volumes, which must flush them. */
    private static final StopCause FORCED = new StopCause(StopCause.Kind.UNWANTED, REMOVAL.text());

    /** A request to remove whichever VM has that name. */
    public Remove(String vm, boolean force, ActorRef<SchedulerResponse> replyTo) {
        this(vm, force, replyTo, null);
    }

    private void requireOwner(Supplier<ClusterState> state) {
        if (owner != null
                && state.get()
                        .find(Kind.VMS, vm)
                        .map(ExpiryEntry::identity)
                        .filter(owner::equals)
                        .isEmpty()) {
            throw new ClusterException(ErrorCode.NOT_FOUND, "VM " + vm + " was removed already");
        }
    }

    @Override
    public RequestPlan plan(ClusterState state) {
        requireOwner(() -> state);
        Placement place = state.placed(vm);
        VmEntry entry = state.vms().get(vm);
        if (!force) {
            state.requireAlive(vm);
        }
        boolean alive = state.stateOf(place.host()) == HostState.ALIVE;
        // The plan locks no VMs, so that a VM can be removed while its start hangs.
        return new RequestPlan(
                Set.of(), List.of(), new Change<>(List.of(), List.of(), null), (stateCache, hosts, progress) -> {
                    CompletionStage<Void> gone = alive
                            ? removeFromHost(
                                    hosts, state, place.host(), entry, () -> requireOwner(() -> stateCache.now()))
                            : CompletableFuture.completedFuture(null);
                    return gone.thenCompose(done -> deleteEntries(stateCache, place, entry));
                });
    }

    /** @param beforeRequest runs before each request that changes the VM, because the host knows the VM by its name */
    private CompletionStage<Void> removeFromHost(
            HostClient hosts, ClusterState state, String host, VmEntry entry, Runnable beforeRequest) {
        boolean writes = entry.spec().extras().volumes().stream().anyMatch(v -> !v.readOnly())
                || !entry.spec().extras().shares().isEmpty();
        return hosts.find(host, vm)
                .thenCompose(view -> {
                    boolean runs = view.filter(v -> v.in(VmState.RUNNING, VmState.PAUSED, VmState.SLEEPING))
                            .isPresent();
                    boolean stops = view.filter(v -> v.in(VmState.STOPPING)).isPresent();
                    // A command that has not exited yet is within the grace period of a stop.
                    if (!force && stops && view.get().exitCode() == null) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "cannot remove VM " + vm + ": it is still stopping. Wait for it with 'stardust wait "
                                        + vm + "', or run 'stardust rm --force " + vm + "'");
                    }
                    if (!force
                            && (runs || view.filter(v -> v.in(VmState.STARTING)).isPresent())) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "cannot remove VM " + vm + ": it is "
                                        + (runs ? view.get().state() : "running")
                                        + ". Stop it first, or run 'stardust rm --force " + vm + "'");
                    }
                    beforeRequest.run();
                    return writes && (runs || stops)
                            ? flushVolumes(hosts, state, entry)
                            : CompletableFuture.<Void>completedFuture(null);
                })
                .thenRun(beforeRequest)
                .thenCompose(done -> hosts.tell(
                        host,
                        vm,
                        REMOVE_TIMEOUT,
                        told -> new HostActor.LifecycleRequest(
                                vm, HostActor.Verb.REMOVE, null, force && !writes ? FORCED : null, told)))
                .thenAccept(reply -> {
                    if (reply.code() != ErrorCode.NOT_FOUND) {
                        reply.orThrow();
                    }
                });
    }

    /** Shuts the guest down, so that it flushes its volumes. The removal continues if that fails or takes too long. */
    private CompletionStage<Void> flushVolumes(HostClient hosts, ClusterState state, VmEntry entry) {
        // A guest without the agent needs its whole grace period for the flush.
        Integer timeS = force && entry.spec().linux() != null ? GRACE_PERIOD_S : null;
        Duration limit = WRITE_LIMIT.plusSeconds(force ? 0 : entry.spec().patienceS());
        return new GracefulStop(hosts, state, vm, timeS, REMOVAL)
                .send()
                .toCompletableFuture()
                .orTimeout(limit.toMillis(), TimeUnit.MILLISECONDS)
                .handle((reply, failure) -> null);
    }

    private CompletionStage<Void> deleteEntries(StateCache stateCache, Placement place, VmEntry entry) {
        return stateCache.change("removing VM " + vm, state -> {
            if (!state.placements().containsKey(vm)) {
                return new Change<>(List.of(), List.of(), null); // A concurrent removal has finished first.
            }
            if (!place.equals(state.placements().get(vm))) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "VM " + vm + " moved to another host during the removal: try again");
            }
            // Another request may have removed the VM meanwhile and created a new VM of the same name.
            boolean same = state.vms().get(vm).spec().isSameVm(entry.spec());
            return RouteClaims.following(
                    state,
                    entry.deployment(),
                    new Change<>(
                            List.of(state.unchanged(Kind.PLACEMENTS, vm)),
                            same ? VmRemoval.deleteOps(state, vm) : List.of(),
                            null));
        });
    }
}
