package dev.stardust.chaos.simulation;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.WireVersion;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.vm.catalog.GuardEntry;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import java.util.ArrayList;
import java.util.List;

/**
 * One cluster under faults, which its seed repeats.
 *
 * @param breach the invariant that did not hold, or empty
 */
public record History(long seed, long steps, int failovers, String breach) {
    private static final long STORM_NS = 150_000 * World.MS;
    private static final long CALM_NS = 90_000 * World.MS;
    private static final int VMS = 6;
    private static final int HOST_MIB = 1_024;

    /** Runs it. */
    public static History of(long seed, Bug bug) {
        World world = new World(seed, bug);
        long steps = 0;
        try {
            found(world);
            world.every(1_500 * World.MS, world::elect);
            world.storm(true);
            for (long at = 10_000 * World.MS; at < STORM_NS; at += world.random.nextLong(25_000) * World.MS) {
                long lastsNs = Math.min(STORM_NS - at, world.random.nextLong(40_000) * World.MS);
                world.after(at, () -> strike(world, lastsNs));
            }
            steps += world.run(STORM_NS);
            world.storm(false);
            steps += world.run(CALM_NS);
            world.invariants.atRest();
            return new History(seed, steps, world.invariants.failovers(), "");
        } catch (Invariants.Breach e) {
            return new History(seed, steps, world.invariants.failovers(), e.getMessage());
        }
    }

    private static void found(World world) {
        List<Op> ops = new ArrayList<>();
        for (int n = Fence.LEAST_VOTERS + world.random.nextInt(3); n > 0; n--) {
            SimulatedHost host = new SimulatedHost(world, "host-" + n);
            world.hosts.add(host);
            host.heal();
            ops.add(Kind.HOSTS.put(
                    host.id,
                    new HostEntry(
                            host.id,
                            HostAddress.ofPortBase("127.0.0.1", 7700),
                            HOST_MIB,
                            1,
                            null,
                            false,
                            WireVersion.CURRENT,
                            true,
                            HostEntry.LEVEL)));
        }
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
                            vm, ResolvedSpec.of(vm, Picture.EMPTY, (manifest, bytes) -> manifest), "simulated", "")));
            ops.add(Kind.PLACEMENTS.put(vm.name(), place));
            ops.add(Kind.GUARDS.put(vm.name(), new GuardEntry(place, true)));
        }
        world.apply(new Txn(world.id(), List.of(), ops));
    }

    private static void strike(World world, long lastsNs) {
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
