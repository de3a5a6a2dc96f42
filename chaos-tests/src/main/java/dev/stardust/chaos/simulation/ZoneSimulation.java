package dev.stardust.chaos.simulation;

import dev.stardust.cluster.ring.Zones;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.placement.LossPlan;
import dev.stardust.scheduler.placement.VoterPlan;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostLabels;
import dev.stardust.vm.state.Kind;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.LongStream;

/**
 * Simulates a cluster of three zones that ends with the loss of one. Before that, hosts join, leave, fail and lose their
 * disks, chunks are written, replicated and trimmed, and deploys fill the cluster as far as {@code reserve zone} allows.
 *
 * <p>The zone is lost as soon as {@code cluster status} reports that all copies are in place and that the reserve is
 * sufficient. Only deploys are refused, so a departure or a failover may use up the reserve. The operator then adds a host.
 */
final class ZoneSimulation {
    private static final List<String> ZONES = List.of("a", "b", "c");
    private static final int MOST_HOSTS = 8;
    private static final long SECOND = 1_000 * World.MS;

    /** A host reports owed copies within 2 s, so the operator trusts a status only if it is still the same after this time. */
    private static final long STATUS_NS = 3 * SECOND;

    private static final long SETTLE_NS = 900 * SECOND;
    private static final long FAILOVER_NS = 45 * SECOND;

    /** A protection that is left out on purpose, to prove that the simulation notices. */
    enum Flaw {
        NONE,
        /** The ring ignores the hosts' zones. */
        NO_RING_ZONES,
        /** The voters stay where they are. */
        NO_VOTER_SPREAD,
        /** The reserve is neither enforced nor watched. */
        NO_RESERVE,
        /** Chunks that were written during an outage stay on the substitutes. */
        NO_OWED_COPIES
    }

    /**
     * The result of one history.
     *
     * @param refusals the deploys that the reserve refused
     * @param trimmed the surplus copies that were removed
     * @param exposed whether a chunk had all its copies in one zone at some time
     * @param extended whether the operator had to add a host
     * @param restarted the VMs that ran in the lost zone
     * @param breach the violated invariant, or empty
     */
    record Result(
            long seed,
            int refusals,
            int departures,
            int trimmed,
            boolean exposed,
            boolean extended,
            int restarted,
            String breach) {}

    private final World world;
    private final Flaw flaw;
    private final SimulatedRing ring;
    private final SimulatedDeploys deploys;

    /** Where each host really is. A new host gets its label a little later. */
    private final Map<String, String> zones = new HashMap<>();

    /** The hosts that were chosen to depart. Each zone keeps at least one other host. */
    private final Set<String> retiring = new HashSet<>();

    private boolean exposed;
    private boolean extended;
    private int restarted;

    private ZoneSimulation(long seed, Flaw flaw) {
        this.flaw = flaw;
        world = SimulationRun.world(seed, Bug.NONE, 4);
        world.guestsWrite = false;
        ring = new SimulatedRing(world);
        ring.repaysCopies = flaw != Flaw.NO_OWED_COPIES;
        deploys = new SimulatedDeploys(world);
        List<SimulatedHost> shuffled = new ArrayList<>(world.hosts);
        Collections.shuffle(shuffled, new Random(seed));
        for (int i = 0; i < shuffled.size(); i++) {
            zones.put(shuffled.get(i).id, i < ZONES.size() ? ZONES.get(i) : anyZone());
            label(shuffled.get(i));
        }
        if (flaw != Flaw.NO_RESERVE) {
            world.write(List.of(ClusterSetting.RESERVE.set("zone")));
        }
        reconcile();
    }

    static Result run(long seed, Flaw flaw) {
        ZoneSimulation history = new ZoneSimulation(seed, flaw);
        String breach = "";
        try {
            history.operate();
            history.awaitSoundStatus();
            history.loseZone();
        } catch (Invariants.Violation e) {
            breach = e.getMessage();
        }
        return new Result(
                seed,
                history.deploys.refusals(),
                history.ring.departures(),
                history.ring.trimmed(),
                history.exposed,
                history.extended,
                history.restarted,
                breach);
    }

    /** Returns the first history, among seeds 1 to 1000, in which the flaw does harm. */
    static Optional<Result> detect(Flaw flaw) {
        return LongStream.rangeClosed(1, 1_000)
                .mapToObj(seed -> run(seed, flaw))
                .filter(result -> !result.breach().isEmpty())
                .findFirst();
    }

    private void operate() {
        world.every(SECOND, this::reconcile);
        world.every(7 * SECOND, ring::removeLost);
        // Trimming also delivers missing copies, so it would hide faults of the replication if every history had it.
        if (world.random.nextBoolean()) {
            world.every(2 * SECOND, ring::trimSurplus);
        }
        duringFaults(4, () -> {
            ring.importChunks();
            exposed |= ZONES.stream().anyMatch(zone -> ring.hasChunkOnlyOn(in(zone)));
        });
        duringFaults(14, deploys::deploy);
        duringFaults(30, this::changeHosts);
        duringFaults(100, this::isolateZone);
        SimulationRun.runFaults(world);
    }

    private void duringFaults(int maxGapS, Runnable step) {
        for (long at = 5 * SECOND; at < SimulationRun.STORM_NS; at += world.random.nextLong(maxGapS * SECOND)) {
            world.after(at, step);
        }
    }

    /** Does the work of the leader's reconcilers for the ring and the voters. */
    private void reconcile() {
        ClusterState state = world.clusterState();
        Zones labels = HostLabels.zones(state);
        if (flaw != Flaw.NO_RING_ZONES) {
            ring.spreadOver(labels);
        }
        List<String> ids = world.hosts.stream().map(host -> host.id).toList();
        if (flaw != Flaw.NO_VOTER_SPREAD && state.living().containsAll(voters())) {
            List<String> listeners = ids.stream()
                    .skip(Fence.LEAST_VOTERS)
                    .filter(state.living()::contains)
                    .toList();
            VoterPlan.next(voters(), listeners, labels, world.leader().orElse(""))
                    .ifPresent(
                            swap -> Collections.swap(world.hosts, ids.indexOf(swap.voter()), ids.indexOf(swap.heir())));
        }
    }

    private List<String> voters() {
        return world.hosts.stream()
                .limit(Fence.LEAST_VOTERS)
                .map(host -> host.id)
                .toList();
    }

    /** Leaves only one zone reachable, for less than a lease. Writes then put both copies there. */
    private void isolateZone() {
        for (SimulatedHost host :
                world.hosts.stream().filter(in(anyZone()).negate()).toList()) {
            host.cut(false);
            world.after(6 * SECOND, host::heal);
        }
    }

    private void changeHosts() {
        SimulatedHost host = world.hosts.get(world.random.nextInt(world.hosts.size()));
        int choice = world.random.nextInt(3);
        if (choice == 0 && world.hosts.size() < MOST_HOSTS) {
            addHost(anyZone());
        } else if (choice == 1 && mayRetire(host) && deploys.drain(host)) {
            retiring.add(host.id);
            ring.store(host.id).leave();
        } else if (choice == 2 && mayRetire(host) && ring.loseDisk(host)) {
            retiring.add(host.id);
        }
    }

    /** The VMs of a host fail over only if it has armed its fence. */
    private boolean mayRetire(SimulatedHost host) {
        return host.works()
                && world.clusterState().find(Kind.FENCED, host.id).orElse(false)
                && world.hosts.stream()
                        .anyMatch(other -> other != host
                                && !retiring.contains(other.id)
                                && in(zones.get(host.id)).test(other));
    }

    private void addHost(String zone) {
        SimulatedHost host = ring.addHost();
        zones.put(host.id, zone);
        world.after(world.random.nextLong(10 * SECOND), () -> label(host));
    }

    private void label(SimulatedHost host) {
        if (!host.isGone()) {
            world.write(List.of(Kind.LABELS.put(host.id, new HostLabels(Map.of(Zones.LABEL, zones.get(host.id))))));
        }
    }

    private String anyZone() {
        return ZONES.get(world.random.nextInt(ZONES.size()));
    }

    private Predicate<SimulatedHost> in(String zone) {
        return host -> zones.get(host.id).equals(zone);
    }

    private void awaitSoundStatus() {
        long endNs = world.nowNs() + SETTLE_NS;
        for (int sound = 0; sound < 2; sound = isStatusSound() ? sound + 1 : 0) {
            world.invariants.require(world.nowNs() < endNs, () -> "the cluster has not recovered from its faults");
            world.run(STATUS_NS);
            if (areAllHostsReady() && lacksCapacity()) {
                extended = true;
                addHost(Collections.min(ZONES, Comparator.comparingLong(zone -> world.hosts.stream()
                        .filter(in(zone))
                        .count())));
            }
        }
    }

    private boolean areAllHostsReady() {
        ClusterState state = world.clusterState();
        return world.hosts.stream()
                .filter(host -> !host.isGone())
                .allMatch(host -> state.living().contains(host.id)
                        && state.find(Kind.FENCED, host.id).orElse(false)
                        && state.find(Kind.LABELS, host.id).isPresent());
    }

    private boolean lacksCapacity() {
        ClusterState state = world.clusterState();
        return FailoverPlan.of(state, Instant.EPOCH).stream()
                        .anyMatch(step -> step.to().isEmpty())
                || (flaw != Flaw.NO_RESERVE
                        && !LossPlan.of(state, LossPlan.Scope.ZONE).isEmpty());
    }

    private boolean isStatusSound() {
        return areAllHostsReady()
                && ring.areCopiesInPlace()
                && !lacksCapacity()
                && (flaw == Flaw.NO_VOTER_SPREAD
                        || LossPlan.holdingMajority(world.clusterState(), LossPlan.Scope.ZONE, voters())
                                .isEmpty());
    }

    private void loseZone() {
        for (String zone : ZONES) {
            world.invariants.require(
                    !ring.hasChunkOnlyOn(in(zone)), () -> "the loss of zone " + zone + " loses a chunk");
        }
        String lost = anyZone();
        for (SimulatedHost host : world.hosts.stream().filter(in(lost)).toList()) {
            restarted += world.clusterState().index().vmsOn(host.id).size();
            host.destroy();
        }
        ring.removesLostHosts = false;
        world.run(FAILOVER_NS);
        world.invariants.requireAllRun(" is stranded after the loss of zone " + lost);
    }
}
