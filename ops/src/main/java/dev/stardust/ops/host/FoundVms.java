package dev.stardust.ops.host;

import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.Placement;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletionStage;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The records that a starting node finds on its host.
 *
 * @param partial the VMs whose migration to this host is not known to have committed. Their records are {@code
 *     INCOMING}, although a reboot makes such a record read as running
 */
record FoundVms(ClusterState clusterState, Map<String, VmRecord> records, Set<String> partial) {
    static CompletionStage<FoundVms> read(LocalVmHost host, String self, ClusterState clusterState) {
        return host.records()
                .thenCombine(
                        host.unconfirmedArrivals(), (all, unconfirmed) -> of(self, clusterState, all, unconfirmed));
    }

    /** @param unconfirmed see {@link LocalVmHost#unconfirmedArrivals} */
    static FoundVms of(String self, ClusterState clusterState, Map<String, VmRecord> stored, Set<String> unconfirmed) {
        Map<String, VmRecord> records = new TreeMap<>(stored);
        Set<String> partial = new TreeSet<>();
        stored.forEach((name, vm) -> {
            if (unconfirmed.contains(name) && !hasCommitted(self, clusterState, vm)) {
                partial.add(name);
                records.put(name, vm.in(VmState.INCOMING));
            }
        });
        return new FoundVms(clusterState, records, partial);
    }

    /** A failover to this host assigns the same epoch as the migration would have. */
    private static boolean hasCommitted(String self, ClusterState clusterState, VmRecord vm) {
        return clusterState
                .find(Kind.MIGRATIONS, vm.name())
                .filter(last -> last.attempt().equals(vm.arrival().attempt()))
                .map(MoveEntry::committed)
                .orElseGet(() ->
                        clusterState.isAt(vm.name(), self, vm.epoch()) && !GuardEntry.isDue(clusterState, vm.name()));
    }

    /** Omits the placements of the partial copies, which are then discarded. */
    Map<String, Placement> withoutPartial(Map<String, Placement> placements) {
        Map<String, Placement> complete = new HashMap<>(placements);
        complete.keySet().removeAll(partial);
        return complete;
    }

    /** Returns the volumes of partial copies that an outdated cluster state assigns to this host. */
    Set<String> partialVolumesOn(String self) {
        return partial.stream()
                .flatMap(vm -> transferredVolumes(clusterState, records.get(vm)))
                .filter(volume -> clusterState.volumes().get(volume).isOn(self))
                .collect(Collectors.toSet());
    }

    /** Returns the volumes that a live migration of a VM copies. A mirror manages its copies itself. */
    static Stream<String> transferredVolumes(ClusterState clusterState, VmRecord vm) {
        return vm.spec().extras().volumes().stream()
                .filter(mount -> !mount.readOnly())
                .map(VolumeMount::name)
                .filter(volume -> clusterState.volumes().containsKey(volume)
                        && clusterState.find(Kind.MIRRORS, volume).isEmpty());
    }
}
