package dev.stardust.ops.workload.deployment;

import dev.stardust.cluster.kv.Op;
import dev.stardust.scheduler.deploy.VolumePlan;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The migrations that must precede a deploy, because a restarted VM stays on its host and needs its volumes there. They are due if
 * a volume is no longer shared, or if a job starts to take turns on one. Has no side effects.
 */
final class VolumeColocation {
    /**
     * The migration of a VM, together with its volumes and their other VMs.
     *
     * @param host the id of the target host
     * @param to the VM on that host that needs the volumes
     */
    record Move(String vm, String host, String to) {}

    private final List<Move> moves = new ArrayList<>();
    private ClusterState clusterState;

    VolumeColocation(ClusterState clusterState, String deployment, List<VmEntry> wanted) {
        this.clusterState = clusterState;
        Set<String> names = wanted.stream().map(vm -> vm.spec().name()).collect(Collectors.toSet());
        List<VmEntry> all = Stream.concat(
                        wanted.stream(),
                        clusterState.index().vmsOf(deployment).stream()
                                .filter(vm -> !names.contains(vm))
                                .map(clusterState.vms()::get)
                                .filter(vm -> vm.spec().extras().fileServer()))
                .filter(vm -> !vm.spec().extras().volumes().isEmpty())
                .toList();
        Set<String> seen = new HashSet<>();
        for (VmEntry vm : all) {
            if (follows(vm) && !seen.contains(vm.spec().name())) {
                gather(deployment, connected(vm, all, seen));
            }
        }
    }

    private static boolean follows(VmEntry vm) {
        return vm.spec().extras().fileServer() || vm.ruled().has(Startup.Role.JOB);
    }

    private static List<VmEntry> connected(VmEntry first, List<VmEntry> all, Set<String> seen) {
        List<VmEntry> group = new ArrayList<>(List.of(first));
        seen.add(first.spec().name());
        for (int i = 0; i < group.size(); i++) {
            Set<String> volumes = VolumePlan.namesOf(group.get(i));
            all.stream()
                    .filter(vm -> !Collections.disjoint(volumes, VolumePlan.namesOf(vm)))
                    .filter(vm -> seen.add(vm.spec().name()))
                    .forEach(group::add);
        }
        return group;
    }

    /** A VM with a host directory cannot move. Otherwise a service stays where it is. */
    private void gather(String deployment, List<VmEntry> group) {
        List<String> existing = group.stream()
                .sorted(Comparator.<VmEntry, Boolean>comparing(
                                vm -> vm.spec().extras().folders().isEmpty())
                        .thenComparing(VolumeColocation::follows))
                .map(vm -> vm.spec().name())
                .filter(vm -> clusterState.index().vmsOf(deployment).contains(vm))
                .filter(clusterState.placements()::containsKey)
                .toList();
        for (String vm : existing) {
            String host = clusterState.placed(existing.get(0)).host();
            if (!clusterState.placed(vm).host().equals(host)) {
                moves.add(new Move(vm, host, existing.get(0)));
                clusterState = clusterState.with(moved(vm, host));
            }
        }
    }

    private List<Op> moved(String vm, String host) {
        List<Op> ops = new ArrayList<>();
        for (String each : MovePlan.sharingVolumes(clusterState, vm)) {
            ops.add(Kind.PLACEMENTS.put(
                    each, new Placement(host, clusterState.placed(each).epoch())));
            VolumePlan.namesOf(clusterState.vms().get(each)).forEach(name -> clusterState
                    .find(Kind.VOLUMES, name)
                    .ifPresent(volume -> ops.add(Kind.VOLUMES.put(name, volume.movedTo(host)))));
        }
        return ops;
    }

    List<Move> moves() {
        return moves;
    }

    /** Returns the cluster state as it is after the migrations. */
    ClusterState afterwards() {
        return clusterState;
    }
}
