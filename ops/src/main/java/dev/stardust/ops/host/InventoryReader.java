package dev.stardust.ops.host;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.host.Inventory;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.move.MovedData;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StaleDisks;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.protocol.MachineInfo;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Collects the inputs from which {@link Inventory} reconciles this host's VMs when a node starts: the VM records on
 * disk, the VMs in running workers, and the cluster state.
 */
public final class InventoryReader {
    private static final Logger LOG = LoggerFactory.getLogger(InventoryReader.class);
    private static final RetryPolicy AFTER_FAILURE = RetryPolicy.everyMs(2_000);

    private InventoryReader() {}

    /** Retries until it succeeds. A node is useless without its VMs, and no VM may be stopped without a quorum. */
    public static CompletionStage<List<Inventory.Step>> read(
            String hostId, StateCache stateCache, LocalVmHost host, Workers workers, MovedData moved) {
        return once(hostId, stateCache, host, workers, moved).exceptionallyCompose(failure -> {
            LOG.warn("cannot reconcile this host's VMs with the cluster state yet, retrying: {}", failure.getMessage());
            return Hosts.later(AFTER_FAILURE.delay(), () -> read(hostId, stateCache, host, workers, moved));
        });
    }

    private static CompletionStage<List<Inventory.Step>> once(
            String hostId, StateCache stateCache, LocalVmHost host, Workers workers, MovedData moved) {
        CompletionStage<ClusterState> known = stateCache
                .change("cancelling interrupted moves", now -> OfflineMove.cancelAllOf(now, hostId))
                .thenCompose(cancelled -> stateCache.current())
                .thenCompose(state -> state.find(Kind.RECLAIMS, hostId).isEmpty()
                        ? CompletableFuture.completedStage(state)
                        : FoundVms.read(host, hostId, state)
                                .thenCompose(found -> reclaim(hostId, stateCache, moved, found)));
        return known.thenCompose(state -> host.recoverMoves(vm -> state.isAt(vm.name(), hostId, vm.epoch()))
                        .thenCompose(done -> FoundVms.read(host, hostId, state)))
                .thenCompose(read -> machines(workers).thenCompose(machines -> {
                    Map<String, ResolvedSpec> specs = new HashMap<>();
                    read.clusterState().vms().forEach((name, vm) -> specs.put(name, vm.spec()));
                    List<Inventory.Step> steps = Inventory.plan(
                            hostId,
                            read.records(),
                            machines,
                            read.withoutPartial(withoutNamesakes(
                                    withoutFailovers(read.clusterState(), read.records()), read.records(), specs)),
                            specs,
                            vm -> StaleDisks.isOn(read.clusterState(), hostId, vm));
                    return moved.removeLeftovers(
                                    read.clusterState(),
                                    hostId,
                                    migratedVolumes(read.clusterState(), read.records(), steps))
                            .thenApply(done -> steps);
                }));
    }

    private static CompletionStage<ClusterState> reclaim(
            String hostId, StateCache stateCache, MovedData moved, FoundVms found) {
        return moved.markIncomplete(found.partialVolumesOn(hostId))
                .thenCompose(marked -> moved.volumeIds())
                .thenCompose(volumes -> stateCache.change(
                        "reclaiming VMs", now -> Inventory.reclaim(hostId, found.records(), volumes, now)))
                .thenCompose(done -> stateCache.current());
    }

    /**
     * Returns the writable volumes of the VMs that are discarded because they have migrated away, or because their
     * migration to this host did not commit. The volumes of any other discarded VM may hold the only copy of their data.
     */
    static Set<String> migratedVolumes(ClusterState state, Map<String, VmRecord> records, List<Inventory.Step> steps) {
        Set<Inventory.Step> planned = new HashSet<>(steps);
        return records.values().stream()
                .filter(vm -> planned.contains(new Inventory.Step.Discard(vm.name())))
                .filter(vm -> hasLeft(state, vm) || hasNotArrived(state, vm))
                .flatMap(vm -> FoundVms.transferredVolumes(state, vm))
                .collect(Collectors.toSet());
    }

    /** A higher epoch alone is no proof, because it can also come from a recovery of the cluster state. */
    private static boolean hasLeft(ClusterState state, VmRecord vm) {
        return state.find(Kind.VMS, vm.name())
                        .filter(entry -> entry.spec().isSameVm(vm.spec()))
                        .isPresent()
                && state.find(Kind.MIGRATIONS, vm.name())
                        .filter(last -> last.committed() && state.isAt(vm.name(), last.target(), vm.epoch() + 1))
                        .isPresent();
    }

    /** A node that restarted after a reboot may have saved the record of an incoming VM as started. */
    private static boolean hasNotArrived(ClusterState state, VmRecord vm) {
        return vm.state() == VmState.INCOMING
                || (vm.arrival() != null
                        && state.find(Kind.MIGRATIONS, vm.name())
                                .filter(last -> !last.committed()
                                        && last.attempt().equals(vm.arrival().attempt()))
                                .isPresent());
    }

    /**
     * Omits the VMs that have failed over and have no record here yet. The host reconciler starts them once it has prepared
     * their disks. With a record, they would start from their images instead.
     */
    static Map<String, Placement> withoutFailovers(ClusterState state, Map<String, VmRecord> records) {
        Map<String, Placement> settled = new HashMap<>(state.placements());
        settled.keySet().removeIf(vm -> !records.containsKey(vm) && GuardEntry.isDue(state, vm));
        return settled;
    }

    /** Omits the placements of VMs that only share their name with one of this host's records, which is then discarded. */
    static Map<String, Placement> withoutNamesakes(
            Map<String, Placement> placements, Map<String, VmRecord> records, Map<String, ResolvedSpec> specs) {
        Map<String, Placement> own = new HashMap<>(placements);
        records.forEach((vm, record) -> {
            ResolvedSpec listed = specs.get(vm);
            if (listed != null
                    && listed.id() != null
                    && record.spec().id() != null
                    && !listed.isSameVm(record.spec())) {
                own.remove(vm);
            }
        });
        return own;
    }

    private static CompletionStage<Map<String, MachineInfo>> machines(Workers workers) {
        List<CompletableFuture<MachineInfo>> asked = new ArrayList<>();
        for (RemoteMachine machine : workers.machines()) {
            asked.add(machine.status()
                    .thenApply(
                            s -> new MachineInfo(machine.name(), machine.epoch(), machine.tag(), s.phase(), s.reason()))
                    .toCompletableFuture());
        }
        return CompletableFuture.allOf(asked.toArray(CompletableFuture[]::new)).thenApply(done -> {
            Map<String, MachineInfo> found = new HashMap<>();
            asked.forEach(a -> found.put(a.join().vm(), a.join()));
            return found;
        });
    }
}
