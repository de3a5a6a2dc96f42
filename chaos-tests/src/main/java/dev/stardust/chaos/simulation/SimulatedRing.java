package dev.stardust.chaos.simulation;

import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.cluster.ring.RingMembership;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.ops.member.Departures;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.vm.catalog.CopyEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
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

    private boolean lacksCopies;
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

    SimulatedStore store(String host) {
        return stores.get(host);
    }

    int shardOf(int chunk) {
        return shards.get(chunk);
    }

    HashRing ringOf(RegistryState state) {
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
            List<SimulatedStore> takers = ring.readOrder(shard).stream()
                    .map(stores::get)
                    .filter(store -> store.takes(ring))
                    .limit(COPIES)
                    .toList();
            if (takers.size() == COPIES) {
                takers.forEach(store -> store.chunks.set(shards.size()));
                shards.add(shard);
            }
        }
    }

    /** Makes a random membership change, if it is allowed now. */
    void change() {
        boolean spare = world.hosts.size() > Fence.LEAST_VOTERS;
        switch (world.random.nextInt(4)) {
            case 0 -> addHost();
            case 1 -> {
                if (spare) {
                    any().leave();
                }
            }
            case 2 -> {
                if (spare && (!lacksCopies || areCopiesInPlace())) {
                    lacksCopies = true;
                    destroy(any());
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

    private void addHost() {
        if (world.hosts.size() < MOST_HOSTS) {
            SimulatedHost host = new SimulatedHost(world, "new-" + stores.size());
            world.hosts.add(host);
            world.apply(new Txn(world.id(), List.of(), List.of(host.entry())));
            stores.put(host.id, new SimulatedStore(world, this, host));
            host.heal();
        }
    }

    /**
     * Simulates {@code node rm} of an unreachable host, whose disk may be intact. The real code decides whether that is
     * safe.
     */
    private void removeUnforced() {
        for (SimulatedHost host : List.copyOf(world.hosts)) {
            Picture picture = world.picture();
            // The cluster cannot know about a disk that was lost seconds ago.
            boolean unnoticed = world.hosts.stream()
                    .anyMatch(any -> any.isGone() && picture.living().contains(any.id));
            if (!unnoticed
                    && !picture.living().contains(host.id)
                    && (world.bug == Bug.NO_COPY_CHECK
                            || !Departures.mayHaveOnlyCopies(picture, ringOf(world.now()), host.id))) {
                remove(host);
                return;
            }
        }
    }

    /** Simulates {@code node rm --force} of hosts that lost their disks, once their leases have expired. */
    void removeLost() {
        world.hosts.stream()
                .filter(host -> host.isGone() && !world.picture().living().contains(host.id))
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
        world.apply(new Txn(world.id(), List.of(), Departures.forgetting(world.picture(), store.host.id)));
        world.hosts.remove(store.host);
        destroy(store);
    }

    private void destroy(SimulatedStore store) {
        store.host.destroy();
        store.chunks.clear();
        requireNoneLost();
    }

    /** Whether all hosts are alive and {@code cluster status} would report full replication. */
    private boolean areCopiesInPlace() {
        Picture picture = world.picture();
        CopyEntry due = CopyEntry.due(ringOf(world.now()).snapshot(), picture);
        return world.hosts.stream()
                .allMatch(host -> !host.isGone()
                        && picture.living().contains(host.id)
                        && picture.find(Kind.COPIES, host.id)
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
                        + new TreeMap<>(world.picture().all(Kind.COPIES)));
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
