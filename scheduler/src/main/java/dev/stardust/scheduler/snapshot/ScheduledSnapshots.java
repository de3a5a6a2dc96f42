package dev.stardust.scheduler.snapshot;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.SnapshotPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes scheduled snapshots, one at a time on each host, and removes those that the retention policy no longer keeps.
 * The existing snapshots determine which are due, so a new leader continues the schedule. Thread-safe.
 */
public final class ScheduledSnapshots {
    private static final Logger LOG = LoggerFactory.getLogger(ScheduledSnapshots.class);
    private static final SnapshotCoordinator.Label LABEL =
            new SnapshotCoordinator.Label(null, "scheduled snapshot", false, true);

    /** The longest time for which a VM is skipped after it started, was found stopped, or failed to be snapshotted. */
    private static final long MAX_SKIP_S = 60;

    private final StateCache stateCache;
    private final HostClient hosts;
    private final SnapshotCoordinator coordinator;
    private final Supplier<Instant> clock;
    private final Set<String> busyHosts = ConcurrentHashMap.newKeySet();
    private final Map<String, Instant> skippedUntil = new ConcurrentHashMap<>();

    public ScheduledSnapshots(StateCache stateCache, HostClient hosts, Supplier<Instant> clock) {
        this.stateCache = stateCache;
        this.hosts = hosts;
        this.clock = clock;
        coordinator = new SnapshotCoordinator(stateCache, hosts);
    }

    /** Starts the snapshots that are due. */
    public void tick() {
        Set<String> busy = Set.copyOf(
                busyHosts); // Read before the cluster state, so that the state includes the snapshots of all hosts that
        // are idle.
        Map<String, List<String>> due;
        try {
            due = dueByHost(stateCache.now());
        } catch (ClusterException e) {
            LOG.warn("cannot take scheduled snapshots: {}", e.getMessage());
            return;
        }
        due.keySet().removeAll(busy);
        due.forEach((host, vms) -> {
            busyHosts.add(host);
            sequentially(vms, vm -> make(host, vm)).whenComplete((done, failure) -> busyHosts.remove(host));
        });
    }

    private Map<String, List<String>> dueByHost(ClusterState state) {
        Instant now = clock.get();
        skippedUntil.values().removeIf(now::isAfter);
        Map<String, Map<String, Instant>> made = SnapshotRetention.scheduledByVm(state);
        Map<String, List<String>> due = new HashMap<>();
        state.vms().forEach((vm, entry) -> {
            if (entry.snapshots() != null
                    && !skippedUntil.containsKey(vm)
                    && entry.snapshots().isDue(made.getOrDefault(vm, Map.of()).values(), now)) {
                state.find(Kind.PLACEMENTS, vm)
                        .ifPresent(at -> due.computeIfAbsent(at.host(), none -> new ArrayList<>())
                                .add(vm));
            }
        });
        due.keySet().retainAll(state.living());
        return due;
    }

    /** Takes a snapshot. Expired snapshots are removed only after the new one exists. */
    private CompletionStage<?> make(String host, String vm) {
        SnapshotPolicy policy = policyOf(vm).orElse(null);
        if (policy == null) {
            return CompletableFuture.completedStage(null);
        }
        long restS = Math.min(MAX_SKIP_S, policy.everyS());
        skippedUntil.put(vm, clock.get().plusSeconds(restS));
        long settledMs = clock.get().minusSeconds(restS).toEpochMilli();
        return hosts.look(host, vm)
                .thenCompose(view -> view.filter(is -> (is.in(VmState.RUNNING) && is.sinceMs() <= settledMs)
                                        || sleepsAgainAfterwards(is))
                                .isEmpty()
                        ? CompletableFuture.<Void>completedStage(null)
                        : coordinator
                                .create(vm, policy.how(), LABEL)
                                .thenCompose(made -> stateCache.current())
                                .thenCompose(state -> sequentially(
                                        SnapshotRetention.expired(state, vm, clock.get()), coordinator::remove)))
                .exceptionally(failure -> {
                    LOG.warn("cannot take or expire the scheduled snapshots of VM {}: {}", vm, Causes.text(failure));
                    return null;
                });
    }

    /** A VM with an idle timeout may never run long enough for a snapshot, so the snapshot wakes it. */
    private boolean sleepsAgainAfterwards(VmView vm) {
        return vm.in(VmState.SLEEPING)
                && stateCache
                        .now()
                        .find(Kind.VMS, vm.name())
                        .map(entry -> entry.ruled().idleTimeoutS())
                        .isPresent();
    }

    private Optional<SnapshotPolicy> policyOf(String vm) {
        return stateCache.now().find(Kind.VMS, vm).map(VmEntry::snapshots);
    }

    private static CompletionStage<Void> sequentially(List<String> names, Function<String, CompletionStage<?>> work) {
        CompletionStage<Void> all = CompletableFuture.completedStage(null);
        for (String name : names) {
            all = all.thenCompose(before -> work.apply(name).thenRun(() -> {}));
        }
        return all;
    }
}
