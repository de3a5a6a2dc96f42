package dev.stardust.chaos.simulation;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Op;
import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.scheduler.actor.DeploymentPlan;
import dev.stardust.scheduler.actor.VmChange;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.GuardEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.DeploymentSpec;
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
        Picture picture = world.picture();
        if (isFailingOver(picture)) {
            return;
        }
        String name = "app" + world.id();
        List<VmEntry> wanted = DeploymentSpec.parse(
                        "simulated.yaml",
                        "name: %s\nvms: [{name: %s, count: %d, memory: %dMiB, restart: always}]"
                                .formatted(name, name, 1 + world.random.nextInt(3), 64 * (1 + world.random.nextInt(5))))
                .vms()
                .stream()
                .map(vm -> VmEntry.of(vm, ResolvedSpec.of(vm, picture, (manifest, bytes) -> manifest), name, ""))
                .toList();
        List<VmChange> changes;
        try {
            changes = DeploymentPlan.of(picture, name, wanted, DeployOptions.CAREFUL)
                    .changes();
        } catch (ClusterException refused) {
            refusals += refused.getMessage().contains("the loss of zone") ? 1 : 0;
            return;
        }
        List<Op> ops = new ArrayList<>();
        wanted.forEach(vm -> ops.add(Kind.VMS.put(vm.spec().name(), vm)));
        changes.forEach(
                change -> ops.addAll(assigning(change.vm(), new Placement(picture.hostNamed(change.host()), 1))));
        world.write(ops);
    }

    /** The scheduler's queue plans no other request until a failover is committed. */
    private static boolean isFailingOver(Picture picture) {
        return FailoverPlan.of(picture, Instant.EPOCH).stream()
                .anyMatch(step -> !step.to().isEmpty());
    }

    private static List<Op> assigning(String vm, Placement place) {
        return List.of(Kind.PLACEMENTS.put(vm, place), Kind.GUARDS.put(vm, new GuardEntry(place, true)));
    }

    /** Moves all VMs of a host to other hosts and closes it to new ones, or does nothing. Returns whether it is empty. */
    boolean drain(SimulatedHost host) {
        Picture picture = world.picture();
        List<String> vms = picture.index().vmsOn(host.id).stream().sorted().toList();
        if (isFailingOver(picture) || !host.guests.keySet().containsAll(vms)) {
            return false;
        }
        Placer placer = new Placer(HostView.of(picture).stream()
                .filter(other -> !other.id().equals(host.id))
                .toList());
        List<Op> ops = new ArrayList<>(List.of(Kind.DRAINS.put(host.id, new DrainEntry(null))));
        for (String vm : vms) {
            VmEntry entry = picture.vms().get(vm);
            if (!(placer.place(Demand.of(picture, entry, entry.spec().needs())) instanceof Decision.Placed placed)) {
                return false;
            }
            ops.addAll(assigning(
                    vm, new Placement(placed.hostId(), picture.placed(vm).epoch() + 1)));
        }
        vms.forEach(host::release);
        world.write(ops);
        return true;
    }
}
