package dev.stardust.chaos.simulation;

import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.PlacementRequest;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.DeploymentPlan;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DrainEntry;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

/** Deploys VMs that can fail over to a simulated cluster, and drains its hosts. The real planners choose the hosts. */
final class SimulatedDeploys {
    private final World world;
    private int refusals;

    SimulatedDeploys(World world) {
        this.world = world;
    }

    /** Returns the number of deploys that the reserve refused. */
    int refusals() {
        return refusals;
    }

    /** Deploys up to three VMs of a random size, unless the cluster refuses them. */
    void deploy() {
        ClusterState state = world.clusterState();
        if (isFailingOver(state)) {
            return;
        }
        String name = "app" + world.id();
        List<VmEntry> wanted = DeploymentSpec.parse(
                        "simulated.yaml",
                        "name: %s\nvms: [{name: %s, count: %d, memory: %dMiB, restart: always}]"
                                .formatted(name, name, 1 + world.random.nextInt(3), 64 * (1 + world.random.nextInt(5))))
                .vms()
                .stream()
                .map(vm -> VmEntry.of(vm, ResolvedSpec.of(vm, state, (manifest, bytes) -> manifest), name, ""))
                .toList();
        List<VmChange> changes;
        try {
            changes = DeploymentPlan.of(state, name, wanted, DeployOptions.CAREFUL)
                    .changes();
        } catch (ClusterException refused) {
            refusals += refused.getMessage().contains("the loss of zone") ? 1 : 0;
            return;
        }
        List<Op> ops = new ArrayList<>();
        wanted.forEach(vm -> ops.add(Kind.VMS.put(vm.spec().name(), vm)));
        changes.forEach(change -> ops.addAll(assigning(change.vm(), new Placement(state.hostNamed(change.host()), 1))));
        world.write(ops);
    }

    /** The scheduler's queue plans no other request until a failover is committed. */
    private static boolean isFailingOver(ClusterState state) {
        return FailoverPlan.of(state, Instant.EPOCH).stream()
                .anyMatch(step -> !step.to().isEmpty());
    }

    private static List<Op> assigning(String vm, Placement place) {
        return List.of(Kind.PLACEMENTS.put(vm, place), Kind.GUARDS.put(vm, new GuardEntry(place, true)));
    }

    /** Moves all VMs of a host to other hosts and closes it to new ones, or does nothing. Returns whether it is empty. */
    boolean drain(SimulatedHost host) {
        ClusterState state = world.clusterState();
        List<String> vms = state.index().vmsOn(host.id).stream().sorted().toList();
        if (isFailingOver(state) || !host.guests.keySet().containsAll(vms)) {
            return false;
        }
        Placer placer = new Placer(HostView.of(state).stream()
                .filter(other -> !other.id().equals(host.id))
                .toList());
        List<Op> ops = new ArrayList<>(List.of(Kind.DRAINS.put(host.id, new DrainEntry(null))));
        for (String vm : vms) {
            VmEntry entry = state.vms().get(vm);
            if (!(placer.place(PlacementRequest.of(state, entry, entry.spec().needs()))
                    instanceof Decision.Placed placed)) {
                return false;
            }
            ops.addAll(assigning(
                    vm, new Placement(placed.hostId(), state.placed(vm).epoch() + 1)));
        }
        vms.forEach(host::release);
        world.write(ops);
        return true;
    }
}
