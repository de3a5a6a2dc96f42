package dev.stardust.chaos.simulation.mirror;

import java.util.List;

/**
 * One history in which a single standby is bad for minutes, and everything else works. The guest may wait for seconds at
 * a time, and for a small part of the time in total.
 */
final class ProgressSimulation {
    private static final long START_MS = 5_000;
    private static final long FAULT_MS = 180_000;

    /** The primary waits for 5 s. A last standby must then be replaced. */
    private static final long LONGEST_WAIT_MS = 10_000;

    private static final long TOTAL_WAIT_MS = FAULT_MS / 3;

    /** Shorter waits are the normal cost of replication. */
    private static final long NOTICEABLE_MS = 1_000;

    private final MirrorWorld world;
    private final StandbyFault.Kind kind;
    private long flushWaitMs;
    private long writeWaitMs;
    private long totalWaitMs;

    private ProgressSimulation(long seed) {
        world = new MirrorWorld(seed, MirrorFlaw.NONE);
        world.time.prompt = true;
        int kinds = StandbyFault.KINDS.size();
        kind = StandbyFault.KINDS.get(Math.floorMod(seed, kinds));
        world.wantedCopies = 2 + Math.floorMod(seed / kinds, 2);
        world.commitsEachWrite = Math.floorMod(seed / kinds / 2, 2) == 0;
    }

    /** Returns the violated invariant; empty if there is none. */
    static String run(long seed) {
        ProgressSimulation simulation = new ProgressSimulation(seed);
        simulation.run();
        MirrorWorld world = simulation.world;
        return world.breach.isEmpty()
                ? ""
                : "with %d copies and a standby that %s, %s"
                        .formatted(world.wantedCopies, simulation.kind, world.breach);
    }

    private void run() {
        while (world.breach.isEmpty() && world.time.nowMs() < START_MS) {
            world.step();
        }
        List<String> hosts = world.state().entry().inSyncHosts();
        world.hosts.get(hosts.get(hosts.size() - 1)).fault.begin(kind, FAULT_MS);
        while (world.breach.isEmpty() && world.time.nowMs() < START_MS + FAULT_MS) {
            stepAndMeasure();
        }
        world.settle();
    }

    private void stepAndMeasure() {
        SimulatedGuest guest = world.latestGuest;
        boolean flushWaits = guest.waitsForFlush();
        boolean writeWaits = !guest.source.hasCapacity();
        long beforeMs = world.time.nowMs();
        world.step();
        long passedMs = world.time.nowMs() - beforeMs;
        flushWaitMs = flushWaits ? flushWaitMs + passedMs : 0;
        writeWaitMs = writeWaits ? writeWaitMs + passedMs : 0;
        long waitMs = Math.max(flushWaitMs, writeWaitMs);
        totalWaitMs += waitMs >= NOTICEABLE_MS ? passedMs : 0;
        if (waitMs > LONGEST_WAIT_MS) {
            world.fail("a " + (flushWaitMs == waitMs ? "flush" : "write") + " has waited for " + waitMs + " ms: "
                    + world.state());
        } else if (totalWaitMs > TOTAL_WAIT_MS) {
            world.fail("the guest has waited for " + totalWaitMs + " ms in total");
        }
    }
}
