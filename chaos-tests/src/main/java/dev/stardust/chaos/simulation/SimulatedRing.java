package dev.stardust.chaos.simulation;

import dev.stardust.chunk.ring.Holders;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.cluster.ring.RingMembership;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.cluster.ring.Zones;
import dev.stardust.ops.node.member.HostRemover;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.Kind;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Simulates the chunk store's hash ring while hosts join, leave, are removed and lose their disks. No chunk may ever be
 * lost. Each chunk has two replicas, so the simulation destroys another disk only after the previous host was removed
 * and {@code cluster status} would report full replication.
 */
final class SimulatedRing {
    private static final int COPIES = 2;
    private static final int MOST_HOSTS = 6;
    private static final int IMPORTED_AT_ONCE = 4;

    private final World world;
    private final RingMembership membership;

    /** Includes hosts that are gone. */
    private final Map<String, SimulatedStore> stores = new TreeMap<>();

    /** Cached by JSON, because building a ring takes longer than a hundred steps. */
    private final Map<String, HashRing> rings = new HashMap<>();

    /** The shard of each chunk whose import was acknowledged. None of these chunks is garbage. */
    private final List<Integer> shards = new ArrayList<>();

    /** Whether hosts replicate again after writes have missed their owners. */
    boolean repaysCopies = true;

    boolean removesLostHosts = true;

    private boolean lacksCopies;
    private int trimmed;
    private int copied;
    private int departures;

    SimulatedRing(World world) {
        this.world = world;
        membership = new RingMembership(world);
        world.hosts.forEach(host -> join(host.id));
        world.hosts.forEach(host -> stores.put(host.id, new SimulatedStore(world, this, host)));
    }

    int copied() {
        return copied;
    }

    /** How many hosts have left or were removed. */
    int departures() {
        return departures;
    }

    /** Returns the number of surplus copies that were removed. */
    int trimmed() {
        return trimmed;
    }

    SimulatedStore store(String host) {
        return stores.get(host);
    }

    int shardOf(int chunk) {
        return shards.get(chunk);
    }

    HashRing ringOf(KvState state) {
        return rings.computeIfAbsent(
                state.get(RingSnapshot.KEY).orElseThrow().value(), json -> HashRing.of(RingSnapshot.fromJson(json)));
    }

    HashRing join(String host) {
        membership.join(host, 1, COPIES).toCompletableFuture().join();
        return ringOf(world.now());
    }

    HashRing leave(String host) {
        membership.leave(host).toCompletableFuture().join();
        return ringOf(world.now());
    }

    void spreadOver(Zones zones) {
        RingSnapshot now = ringOf(world.now()).snapshot();
        if (!now.storing(COPIES, zones.byHost()).equals(now)) {
            membership.store(COPIES, zones.byHost()).toCompletableFuture().join();
        }
    }

    /** Lets a random host remove its surplus copies. */
    void trimSurplus() {
        any().trim(removed -> {
            trimmed += removed;
            requireNoneLost();
        });
    }

    /** Whether these hosts have all copies of some chunk. */
    boolean hasChunkOnlyOn(Predicate<SimulatedHost> hosts) {
        BitSet elsewhere = new BitSet();
        stores.values().stream().filter(store -> !hosts.test(store.host)).forEach(store -> elsewhere.or(store.chunks));
        return elsewhere.cardinality() < shards.size();
    }

    void copy(BitSet chunks, SimulatedStore to) {
        int before = to.chunks.cardinality();
        to.chunks.or(chunks);
        copied += to.chunks.cardinality() - before;
    }

    /** Imports a few chunks. Each goes to the first hosts in its shard's order that accept it. */
    void importChunks() {
        SimulatedStore importer = any();
        HashRing ring = importer.ring();
        for (int n = 0; n < IMPORTED_AT_ONCE && importer.takes(ring); n++) {
            int shard = world.random.nextInt(HashRing.SHARDS);
            Set<String> reachable = ring.members().stream()
                    .filter(host -> stores.get(host).takes(ring))
                    .collect(Collectors.toSet());
            List<String> takers = new Holders(ring, reachable).of(shard);
            if (takers.size() == COPIES) {
                takers.forEach(host -> stores.get(host).accept(shards.size(), ring.owns(host, shard)));
                shards.add(shard);
            }
        }
    }

    /** Makes a random membership change, if it is allowed now. */
    void change() {
        boolean spare = world.hosts.size() > Fence.LEAST_VOTERS;
        switch (world.random.nextInt(4)) {
            case 0 -> {
                if (world.hosts.size() < MOST_HOSTS) {
                    addHost();
                }
            }
            case 1 -> {
                if (spare) {
                    any().leave();
                }
            }
            case 2 -> {
                if (spare) {
                    loseDisk(any().host);
                }
            }
            default -> {
                if (spare) {
                    removeUnforced();
                }
            }
        }
    }

    private SimulatedStore any() {
        return stores.get(world.hosts.get(world.random.nextInt(world.hosts.size())).id);
    }

    /** Destroys a host with its disk, unless an earlier loss is still being repaired. Returns whether it did. */
    boolean loseDisk(SimulatedHost host) {
        if (lacksCopies && !areCopiesInPlace()) {
            return false;
        }
        lacksCopies = true;
        destroy(stores.get(host.id));
        return true;
    }

    SimulatedHost addHost() {
        SimulatedHost host = new SimulatedHost(world, "new-" + stores.size());
        world.hosts.add(host);
        world.apply(new Txn(world.id(), List.of(), List.of(host.entry())));
        stores.put(host.id, new SimulatedStore(world, this, host));
        host.heal();
        return host;
    }

    /**
     * Simulates {@code node rm} of an unreachable host, whose disk may be intact. The real code decides whether that is
     * safe.
     */
    private void removeUnforced() {
        for (SimulatedHost host : List.copyOf(world.hosts)) {
            ClusterState clusterState = world.clusterState();
            // The cluster cannot know about a disk that was lost seconds ago.
            boolean unnoticed = world.hosts.stream()
                    .anyMatch(any -> any.isGone() && clusterState.living().contains(any.id));
            if (!unnoticed
                    && !clusterState.living().contains(host.id)
                    && (world.bug == Bug.NO_COPY_CHECK
                            || !HostRemover.mayHaveOnlyCopies(clusterState, ringOf(world.now()), host.id))) {
                remove(host);
                return;
            }
        }
    }

    /** Simulates {@code node rm --force} of hosts that lost their disks, once they are dead and have no VMs. */
    void removeLost() {
        world.hosts.stream()
                .filter(host -> host.isGone() && !world.clusterState().living().contains(host.id))
                .filter(host -> removesLostHosts
                        && world.clusterState().index().vmsOn(host.id).isEmpty())
                .toList()
                .forEach(this::remove);
    }

    private void remove(SimulatedHost host) {
        lacksCopies = true;
        leave(host.id);
        left(stores.get(host.id));
    }

    /** Forgets a host that has left the ring, and destroys its data. */
    void left(SimulatedStore store) {
        departures++;
        world.apply(new Txn(world.id(), List.of(), HostRemover.forgetting(world.clusterState(), store.host.id)));
        world.hosts.remove(store.host);
        destroy(store);
    }

    private void destroy(SimulatedStore store) {
        store.host.destroy();
        store.chunks.clear();
        requireNoneLost();
    }

    /** Whether all hosts are alive and {@code cluster status} would report full replication. */
    boolean areCopiesInPlace() {
        ClusterState clusterState = world.clusterState();
        CopyEntry due = CopyEntry.due(ringOf(world.now()).snapshot(), clusterState);
        return world.hosts.stream()
                .allMatch(host -> !host.isGone()
                        && clusterState.living().contains(host.id)
                        && clusterState
                                .find(Kind.COPIES, host.id)
                                .filter(told -> told.percentOf(due) == 100)
                                .isPresent());
    }

    /** Call after every step that deletes chunks. */
    void requireNoneLost() {
        requireCopies(1, " is lost");
    }

    /** Checks the invariants that hold once the cluster has been healthy for a while. */
    void atRest() {
        world.invariants.require(
                areCopiesInPlace(),
                () -> "chunk replication is incomplete, although all faults have ended: "
                        + new TreeMap<>(world.clusterState().all(Kind.COPIES)));
        requireCopies(COPIES, " lacks a replica, although replication is reported as complete");
    }

    private void requireCopies(int least, String otherwise) {
        IntStream.range(0, shards.size())
                .forEach(chunk -> world.invariants.require(
                        stores.values().stream()
                                        .filter(store -> store.chunks.get(chunk))
                                        .count()
                                >= least,
                        () -> "a chunk of shard " + shardOf(chunk) + otherwise));
    }
}
