package dev.stardust.chaos.simulation;

import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.List;

/**
 * The result of one deterministic simulation run. The seed determines the faults in two simulated clusters: one runs
 * VMs, and the other stores chunks while hosts join and leave.
 *
 * @param departures the number of hosts that left or were removed
 * @param copies the number of chunk replicas created after the import
 * @param breach the violated invariant, or empty
 */
public record SimulationRun(long seed, long steps, int failovers, int departures, int copies, String breach) {
    static final long STORM_NS = 150_000 * World.MS;
    private static final long CALM_NS = 90_000 * World.MS;

    /** A failed replication pass is retried after a minute. */
    private static final long RING_CALM_NS = 150_000 * World.MS;

    private static final int VMS = 6;

    /** Runs the simulation. */
    public static SimulationRun of(long seed, Bug bug) {
        World ofVms = world(seed, bug, Fence.LEAST_VOTERS);
        World ofChunks = world(~seed, bug, Fence.LEAST_VOTERS);
        SimulatedRing ring = new SimulatedRing(ofChunks);
        long steps = 0;
        String breach = "";
        try {
            deploy(ofVms);
            steps += runFaults(ofVms) + ofVms.run(CALM_NS);
            ofVms.invariants.atRest();
            changeHosts(ofChunks, ring);
            steps += runFaults(ofChunks) + ofChunks.run(RING_CALM_NS);
            ring.atRest();
        } catch (Invariants.Violation e) {
            breach = e.getMessage();
        }
        return new SimulationRun(seed, steps, ofVms.invariants.failovers(), ring.departures(), ring.copied(), breach);
    }

    static World world(long seed, Bug bug, int leastHosts) {
        World world = new World(seed, bug);
        for (int n = leastHosts + world.random.nextInt(3); n > 0; n--) {
            SimulatedHost host = new SimulatedHost(world, "host-" + n);
            world.hosts.add(host);
            host.heal();
        }
        world.apply(new Txn(
                world.id(),
                List.of(),
                world.hosts.stream().map(SimulatedHost::entry).toList()));
        world.every(1_500 * World.MS, world::elect);
        return world;
    }

    /** Runs the period of faults and returns the number of steps. */
    static long runFaults(World world) {
        world.setUnreliableNetwork(true);
        for (long at = 10_000 * World.MS; at < STORM_NS; at += world.random.nextLong(25_000) * World.MS) {
            long lastsNs = Math.min(STORM_NS - at, world.random.nextLong(40_000) * World.MS);
            world.after(at, () -> injectFault(world, lastsNs));
        }
        long steps = world.run(STORM_NS);
        world.setUnreliableNetwork(false);
        return steps;
    }

    private static void changeHosts(World world, SimulatedRing ring) {
        world.every(7_000 * World.MS, ring::removeLost);
        for (long at = 0; at < STORM_NS; at += world.random.nextLong(8_000) * World.MS) {
            world.after(at, ring::importChunks);
        }
        for (long at = 10_000 * World.MS; at < STORM_NS; at += world.random.nextLong(10_000) * World.MS) {
            world.after(at, ring::change);
        }
    }

    private static void deploy(World world) {
        List<Op> ops = new ArrayList<>();
        List<VmSpec> vms = DeploymentSpec.parse(
                        "simulated.yaml",
                        """
                name: simulated
                vms:
                  - {name: apart, count: 2, memory: 200MiB, restart: always, placement: {apart: true}}
                  - {name: any, count: %d, memory: 200MiB, restart: always}
                """
                                .formatted(VMS - 2))
                .vms();
        for (int i = 0; i < vms.size(); i++) {
            VmSpec vm = vms.get(i);
            Placement place = new Placement(world.hosts.get(i % world.hosts.size()).id, 1);
            ops.add(Kind.VMS.put(
                    vm.name(),
                    VmEntry.of(
                            vm,
                            ResolvedSpec.of(vm, ClusterState.EMPTY, (manifest, bytes) -> manifest),
                            "simulated",
                            "")));
            ops.add(Kind.PLACEMENTS.put(vm.name(), place));
            ops.add(Kind.GUARDS.put(vm.name(), new GuardEntry(place, true)));
        }
        world.apply(new Txn(world.id(), List.of(), ops));
    }

    private static void injectFault(World world, long lastsNs) {
        SimulatedHost host = world.hosts.get(world.random.nextInt(world.hosts.size()));
        switch (world.random.nextInt(6)) {
            case 0 -> host.cut(false);
            case 1 -> host.cut(true);
            case 2 -> host.freeze();
            case 3 -> host.killNode();
            case 4 -> host.losePower();
            default ->
                world.hosts.stream().filter(any -> world.random.nextBoolean()).forEach(struck -> {
                    struck.losePower();
                    world.after(lastsNs, struck::heal);
                });
        }
        world.after(lastsNs, host::heal);
    }
}
