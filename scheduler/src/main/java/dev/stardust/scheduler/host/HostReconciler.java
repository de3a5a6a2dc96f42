package dev.stardust.scheduler.host;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.placement.GuardPlan;
import dev.stardust.scheduler.placement.VolumeGroup;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.service.LongRequests;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StaleDisks;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.storage.HostTasks;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The host reconciler, which keeps a host's VMs consistent with the cluster state. It starts VMs that failed over to
 * this host, removes VMs that no longer belong here, and records which VMs may fail over. {@link GuardPlan} makes the
 * decisions.
 */
public final class HostReconciler implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HostReconciler.class);
    private static final long CHECK_INTERVAL_MS = 300;
    private static final RetryPolicy DELETION = RetryPolicy.everyMs(300).attempts(10);
    private static final Duration ACT_TIMEOUT = Duration.ofSeconds(30);
    private static final RetryPolicy AFTER_FAILURE = RetryPolicy.everyMs(5_000);

    private static final StopCause MOVED_AWAY =
            new StopCause(StopCause.Kind.UNWANTED, "it has failed over to another host");

    private final String host;
    private final StateCache stateCache;
    private final HostClient hosts;
    private final EventLog events;
    private final Function<VmEntry, CompletionStage<VmEntry>> withDisks;
    private final Lane lane = Background.shared().lane("caretaker");

    /** The VMs with an action in progress. */
    private final Set<String> busy = ConcurrentHashMap.newKeySet();

    /** The last cluster state that needed no reconciliation. */
    private ClusterState settled;

    /** The VMs that did not belong here at the previous check, each with the time of its last state change. */
    private Map<String, Long> suspects = Map.of();

    /**
     * Starts reconciling immediately.
     *
     * @param withDisks returns the entry of a VM that fails over with its disks: those of its replicas, or those of its snapshot at their current size
     */
    public HostReconciler(
            String host,
            StateCache stateCache,
            HostClient hosts,
            EventLog events,
            Function<VmEntry, CompletionStage<VmEntry>> withDisks) {
        this.withDisks = withDisks;
        this.host = host;
        this.stateCache = stateCache;
        this.hosts = hosts;
        this.events = events;
        lane.every(CHECK_INTERVAL_MS, "reconciling this host's VMs", this::reconcile);
    }

    @SuppressWarnings("ReferenceEquality") // Each change creates a new ClusterState.
    private void reconcile() {
        ClusterState state = stateCache.now();
        if (state == settled) {
            return;
        }
        Map<String, VmView> views = hosts.look(host).toCompletableFuture().join();
        GuardPlan.due(state, host, views.keySet())
                .forEach(vm -> once(vm, () -> stateCache
                        .holding(() -> prepared(state, vm))
                        .thenCompose(spec -> start(state, vm, spec))));
        evictStrays(state, views);
        if (!GuardPlan.guards(state, host, views).then().isEmpty()) {
            stateCache
                    .change("recording which VMs can fail over", now -> GuardPlan.guards(now, host, views))
                    .toCompletableFuture()
                    .join();
        }
        boolean any = state.placements().entrySet().stream()
                .anyMatch(placed -> placed.getValue().host().equals(host)
                        && state.find(Kind.VMS, placed.getKey())
                                .filter(state::failsOver)
                                .isPresent());
        settled = any || !suspects.isEmpty() || !leftBehind(state).isEmpty() ? null : state;
    }

    /** Returns the spec to start, once the VM's entry has it too. */
    private CompletionStage<ResolvedSpec> prepared(ClusterState state, String vm) {
        VmEntry entry = state.vms().get(vm);
        return withDisks
                .apply(entry)
                .thenCompose(next -> next.equals(entry)
                        ? CompletableFuture.completedStage(entry.spec())
                        : stateCache.change("preparing the disks of VM " + vm, now -> {
                            if (!entry.equals(now.vms().get(vm))) {
                                throw new ClusterException(
                                        ErrorCode.CONFLICT, "VM " + vm + " has changed since its failover");
                            }
                            return new Change<>(
                                    List.of(now.unchanged(Kind.VMS, vm)), List.of(Kind.VMS.put(vm, next)), next.spec());
                        }));
    }

    /**
     * Starts a VM that failed over. Old local copies of its volumes are deleted first, because they differ from its
     * snapshot.
     */
    private CompletionStage<?> start(ClusterState state, String vm, ResolvedSpec spec) {
        CompletionStage<?> clear = CompletableFuture.completedStage(null);
        for (VolumeMount volume : spec.extras().volumes()) {
            if (volume.content() != null && volume.replicated() == null && !volume.readOnly()) {
                clear = clear.thenCompose(done -> delete(vm, volume));
            }
        }
        return clear.thenCompose(done -> new LongRequests(hosts, state, host, HostTasks.Subject.ofVm(vm))
                        .<VmReply>ask(
                                ACT_TIMEOUT,
                                "starting VM " + vm,
                                told -> new HostActor.StartVm(
                                        vm,
                                        spec,
                                        state.placed(vm).epoch(),
                                        VolumeGroup.staysStopped(state, vm) ? StopCause.FOLLOWED_VOLUME : null,
                                        told)))
                .thenAccept(VmReply::orThrow);
    }

    /** Deletes a volume, with retries because a VM holds its volumes briefly after its removal. */
    private CompletionStage<?> delete(String vm, VolumeMount volume) {
        return DELETION.repeatUntil(
                        VmReply::ok,
                        () -> hosts.tell(
                                host, vm, ACT_TIMEOUT, told -> new HostActor.DeleteVolume(volume.name(), told)))
                .thenAccept(VmReply::orThrow);
    }

    /**
     * Evicts VMs that do not belong here. A VM must be seen twice and confirmed with the leader, because a new VM may
     * be about to take its name.
     */
    private void evictStrays(ClusterState state, Map<String, VmView> views) {
        Map<String, Long> before = suspects;
        suspects = views.values().stream()
                .filter(view -> GuardPlan.isStray(state, host, view))
                .collect(Collectors.toMap(VmView::name, VmView::sinceMs));
        for (VmView view : views.values()) {
            if (suspects.containsKey(view.name()) && suspects.get(view.name()).equals(before.get(view.name()))) {
                once(view.name(), () -> stateCache
                        .current()
                        .thenCompose(now -> GuardPlan.isStray(now, host, view)
                                ? evict(now, view.name(), view.id())
                                : CompletableFuture.completedStage(null)));
            }
        }
        leftBehind(state).stream().filter(vm -> !views.containsKey(vm)).forEach(vm -> once(vm, () -> forget(vm)));
    }

    private List<String> leftBehind(ClusterState state) {
        return StaleDisks.vmsOn(state, host);
    }

    /**
     * Removes a VM from this host. If it failed over to another host, its local disks are saved as a snapshot first.
     */
    private CompletionStage<Void> evict(ClusterState state, String vm, String id) {
        CompletionStage<List<VolumeMount>> kept = !leftBehind(state).contains(vm)
                ? CompletableFuture.completedStage(List.of())
                : act(vm, HostActor.Verb.STOP)
                        .thenCompose(stopped -> stateCache.holding(
                                () -> new SnapshotCoordinator(stateCache, hosts).keepLeftBehind(state, host, vm)))
                        .thenApply(snapshot -> {
                            snapshot.ifPresent(made -> events.addForVm(
                                    vm,
                                    id,
                                    "the disks that it left on this host were saved as snapshot " + made.getKey()));
                            return snapshot.map(made ->
                                            made.getValue().spec().extras().volumes())
                                    .orElse(List.of());
                        });
        return kept.thenCompose(volumes -> {
            CompletionStage<?> gone = act(vm, HostActor.Verb.REMOVE);
            for (VolumeMount volume : volumes) {
                if (state.find(Kind.VOLUMES, volume.name())
                        .filter(entry -> entry.host().equals(host))
                        .isEmpty()) {
                    gone = gone.thenCompose(done -> delete(vm, volume));
                }
            }
            return gone.thenRun(
                    () -> events.addForVm(vm, id, "removed from this host, because it is no longer assigned here"));
        });
    }

    /**
     * Deletes the left-behind record once the host reports NOT_FOUND. A missing status is not enough, because the host
     * may still be loading its VMs.
     */
    private CompletionStage<?> forget(String vm) {
        return hosts.tell(host, vm, ACT_TIMEOUT, told -> new HostActor.LifecycleRequest(vm, HostActor.Verb.STOP, told))
                .thenCompose(reply -> stateCache.change(
                        "clearing the failover record of VM " + vm,
                        state -> new Change<>(
                                List.of(),
                                reply.code() == ErrorCode.NOT_FOUND
                                        ? List.of(Kind.STALE_DISKS.delete(StaleDisks.name(host, vm)))
                                        : List.of(),
                                null)));
    }

    private CompletionStage<Void> act(String vm, HostActor.Verb verb) {
        return hosts.tell(
                        host, vm, ACT_TIMEOUT, told -> new HostActor.LifecycleRequest(vm, verb, null, MOVED_AWAY, told))
                .thenAccept(VmReply::orThrow);
    }

    private void once(String vm, Supplier<CompletionStage<?>> work) {
        if (busy.add(vm)) {
            CompletableFuture.completedStage(null)
                    .thenCompose(begun -> work.get())
                    .whenComplete((done, failure) -> {
                        if (failure == null) {
                            busy.remove(vm);
                        } else {
                            LOG.info("cannot reconcile VM {}, will retry: {}", vm, Causes.text(failure));
                            lane.after(AFTER_FAILURE.delayMs(), () -> busy.remove(vm));
                        }
                    });
        }
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
