package dev.stardust.chaos.simulation.mirror;

import dev.stardust.vm.state.MirrorEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.stream.LongStream;

/**
 * One history of a replicated disk under random faults. No copy that is in sync may ever lack an acknowledged write, and
 * the copies must be equal again after the last fault.
 */
public final class MirrorSimulation {
    private static final long FAULTS_MS = 60_000;
    private static final int DETECTION_SEEDS = 3_000;

    /** The outcome of a history. {@code breach} is empty if all invariants held. */
    public record Result(long seed, int flushes, int faults, int promotions, String breach) {}

    private final MirrorWorld world;
    private final Random random;
    private int faults;

    private MirrorSimulation(long seed, MirrorFlaw flaw) {
        world = new MirrorWorld(seed, flaw);
        random = world.time.random;
    }

    /** Also runs the {@link ProgressSimulation} of that seed. */
    public static Result run(long seed, MirrorFlaw flaw) {
        MirrorSimulation simulation = new MirrorSimulation(seed, flaw);
        MirrorWorld world = simulation.world;
        simulation.run();
        String breach = world.breach.isEmpty() ? ProgressSimulation.run(seed) : world.breach;
        return new Result(seed, world.ledger.flushes(), simulation.faults, world.promotions, breach);
    }

    /** Returns the first history in which a flaw violates a safety invariant. */
    public static Optional<Result> detect(MirrorFlaw flaw) {
        return LongStream.rangeClosed(1, DETECTION_SEEDS)
                .mapToObj(seed -> {
                    MirrorSimulation simulation = new MirrorSimulation(seed, flaw);
                    simulation.runFaults();
                    return new Result(seed, 0, simulation.faults, 0, simulation.world.breach);
                })
                .filter(result -> !result.breach().isEmpty())
                .findFirst();
    }

    private void run() {
        runFaults();
        world.partitions.clear();
        world.hosts.values().forEach(host -> host.fault.end());
        world.settle();
    }

    private void runFaults() {
        world.time.after(2_000, this::injectFault);
        superviseCluster();
        while (world.breach.isEmpty() && world.time.nowMs() < FAULTS_MS) {
            world.step();
        }
    }

    /** Plays the leader: expires leases, fails the VM over, and commits its migration. */
    private void superviseCluster() {
        world.time.after(500 + random.nextInt(2_000), this::superviseCluster);
        world.updateLeases();
        MirrorWorld.State now = world.state();
        List<String> alive = List.copyOf(now.alive());
        if (now.target() != null && now.entry().inSyncHosts().contains(now.target())) {
            world.hosts.get(now.owner()).stopGuest();
            moveTo(now.target());
        } else if (!alive.contains(now.owner()) && !alive.isEmpty() && random.nextBoolean()) {
            moveTo(alive.get(random.nextInt(alive.size())));
        } else if (world.calm && world.hosts.get(now.owner()).copies.stream().anyMatch(copy -> copy.damaged)) {
            world.hosts.get(now.owner()).stopGuest(); // The user restarts a VM whose disk reports errors.
        }
    }

    private void moveTo(String owner) {
        MirrorWorld.State now = world.state();
        if (!owner.equals(now.owner())) {
            world.hosts
                    .get(owner)
                    .stopGuest(); // A host stops its VM of an earlier placement before it starts the new one.
        }
        world.publish(now.era(), now.entry(), owner, null, now.alive());
    }

    private SimulatedMirrorHost anyHost() {
        return world.hosts.get(
                random.nextInt(3) == 0 ? world.state().owner() : "host-" + random.nextInt(MirrorWorld.HOSTS));
    }

    private void injectFault() {
        if (world.calm) {
            return;
        }
        world.time.after(random.nextInt(random.nextBoolean() ? 600 : 6_000), this::injectFault);
        faults++;
        SimulatedMirrorHost host = anyHost();
        MirrorWorld.State now = world.state();
        long forMs = random.nextInt(random.nextBoolean() ? 2_000 : 14_000);
        switch (random.nextInt(22)) {
            case 0, 1, 2, 3 -> host.losePower(forMs);
            case 4, 5 -> host.crashNode();
            case 6 -> host.stopGuest();
            case 7, 8 -> partition(host.name, List.of(anyHost().name), forMs);
            case 9, 10 -> partition(host.name, List.of("leader"), forMs);
            case 11 -> isolate(host.name, forMs);
            case 12, 13 -> fill(host, forMs);
            case 14, 15 -> destroy(host);
            case 16, 17 -> world.publish(now.era(), now.entry(), now.owner(), host.name, now.alive());
            case 18 -> world.hosts.values().forEach(each -> each.losePower(random.nextInt(3_000)));
            case 19, 20 -> host.fault.begin(StandbyFault.KINDS.get(random.nextInt(StandbyFault.KINDS.size())), forMs);
            default -> {
                if (random.nextBoolean()) {
                    world.rewind();
                }
            }
        }
    }

    private void isolate(String host, long forMs) {
        List<String> others = new ArrayList<>(world.hosts.keySet());
        others.add("leader");
        partition(host, others, forMs);
    }

    private void partition(String host, List<String> others, long forMs) {
        for (String other : others) {
            if (!other.equals(host)) {
                world.partitions.add(Set.of(host, other));
                world.time.after(forMs, () -> world.partitions.remove(Set.of(host, other)));
            }
        }
    }

    private void fill(SimulatedMirrorHost host, long forMs) {
        for (SimulatedCopy copy : host.copies) {
            copy.full = true;
            copy.wasFull = true;
            world.time.after(forMs, () -> copy.full = false);
        }
    }

    /** Wipes a disk or fails its next sync, provided that a good copy survives on another host. */
    private void destroy(SimulatedMirrorHost host) {
        MirrorEntry entry = world.state().entry();
        boolean anyPending = world.hosts.values().stream()
                .flatMap(each -> each.copies.stream())
                .anyMatch(copy -> copy.failsNextSync || copy.damaged);
        long others = world.inSyncCopies().stream()
                .filter(copy -> !host.copies.contains(copy))
                .count();
        boolean allIntact = world.inSyncCopies().size() == entry.inSyncHosts().size();
        if (!world.isRecovering() && !anyPending && allIntact && others > 0) {
            if (random.nextBoolean()) {
                host.wipe();
            } else {
                host.copies.forEach(copy -> {
                    copy.failsNextSync = true;
                    world.time.after(300, () -> copy.failsNextSync = false);
                });
            }
        }
    }
}
