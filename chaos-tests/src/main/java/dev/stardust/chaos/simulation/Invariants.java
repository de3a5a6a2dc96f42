package dev.stardust.chaos.simulation;

import dev.stardust.scheduler.placement.HostView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReplicaEntry;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Checks the safety invariants of a simulated cluster, such as that no VM runs on two hosts. A violation throws {@link
 * Breach}.
 */
final class Invariants {
    /** Signals that an invariant was violated. */
    static final class Violation extends RuntimeException {
        private static final long serialVersionUID = 1L;

        Violation(String what) {
            super(what);
        }
    }

    private final World world;
    private final Map<String, Long> acknowledged = new HashMap<>();
    private int failovers;

    Invariants(World world) {
        this.world = world;
    }

    int failovers() {
        return failovers;
    }

    void require(boolean holds, Supplier<String> otherwise) {
        if (!holds) {
            throw new Violation("at " + world.nowNs() / World.MS + " ms " + otherwise.get());
        }
    }

    void afterStep() {
        Set<String> running = new HashSet<>();
        for (SimulatedHost host : world.hosts) {
            if (host.runsGuests()) {
                host.guests.keySet().forEach(vm -> require(running.add(vm), () -> vm + " runs on two hosts"));
            }
        }
    }

    void afterChange(ClusterState before, ClusterState now) {
        now.all(Kind.REPLICAS).forEach((vm, copy) -> {
            if (!copy.equals(before.all(Kind.REPLICAS).get(vm))) {
                require(
                        part(copy, 1) == now.placed(vm).epoch(),
                        () -> "the volume of " + vm + " accepted a write from an earlier epoch");
            }
        });
        if (!before.placements().equals(now.placements())) {
            before.placements().forEach((vm, was) -> {
                require(
                        was.equals(now.placed(vm))
                                || was.epoch() < now.placed(vm).epoch(),
                        () -> vm + " moved without a higher epoch");
                failovers += was.equals(now.placed(vm)) ? 0 : 1;
            });
            for (HostView host : HostView.of(now)) {
                require(host.freeMib() >= 0, () -> host.name() + " has more memory reserved than it offers");
                require(
                        host.groups().values().stream().allMatch(members -> members == 1),
                        () -> host.name() + " runs VMs that must be on different hosts");
            }
        }
    }

    private static long part(ReplicaEntry copy, int index) {
        return Long.parseLong(copy.base().split("/", -1)[index]);
    }

    void acknowledged(String vm, long count) {
        acknowledged.merge(vm, count, Math::max);
    }

    /** The counter value at which a starting VM continues, according to its volume's replica. */
    long recovered(String vm, ClusterState state) {
        ReplicaEntry copy = state.all(Kind.REPLICAS).get(vm);
        require(
                copy == null || world.hosts.stream().anyMatch(host -> host.has(copy.base())),
                () -> "no host has the data that " + vm + " had flushed");
        long count = copy == null ? 0 : part(copy, 2);
        ReplicaEntry latest = world.clusterState().all(Kind.REPLICAS).get(vm);
        require(
                (latest == null ? 0 : part(latest, 2)) >= acknowledged.getOrDefault(vm, 0L),
                () -> vm + " lost an acknowledged write");
        return Math.max(count, latest == null ? 0 : part(latest, 2));
    }

    /** Checks the invariants that hold once the cluster has been healthy for a while. */
    void atRest() {
        requireAllRun(" does not run on its assigned host, although all faults have ended");
        require(
                world.clusterState().all(Kind.STALE_DISKS).isEmpty(),
                () -> "hosts still have leftovers of VMs that moved to other hosts");
    }

    void requireAllRun(String otherwise) {
        world.clusterState()
                .placements()
                .forEach((vm, place) -> require(
                        world.hosts.stream()
                                .anyMatch(host -> host.id.equals(place.host())
                                        && host.runsGuests()
                                        && host.guests.containsKey(vm)),
                        () -> vm + otherwise));
    }
}
