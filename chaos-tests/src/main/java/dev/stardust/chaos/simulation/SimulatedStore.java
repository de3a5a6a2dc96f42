package dev.stardust.chaos.simulation;

import dev.stardust.chunk.ring.CopyPass;
import dev.stardust.chunk.ring.Holders;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.ops.host.store.SurplusChunks;
import dev.stardust.ops.node.member.CopyTimes;
import dev.stardust.ops.node.member.HostRemover;
import dev.stardust.ops.node.member.OwedCopies;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.Kind;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.function.Supplier;

/**
 * The chunk store of a simulated host, in which chunks are just numbers. It replicates chunks and leaves the cluster
 * with the same decision logic as {@code ChunkReplicator} and {@link HostRemover}.
 */
final class SimulatedStore {
    private static final long LOOK_NS = 2_000 * World.MS;
    private static final long PATIENCE_NS = 20_000 * World.MS;
    private static final int TRIES = 3;
    private static final CopyEntry NOTHING_TOLD = new CopyEntry(0, Set.of(), 0, "");

    final SimulatedHost host;

    /** The chunks on the host's disk. */
    final BitSet chunks = new BitSet();

    private final World world;
    private final SimulatedRing all;
    private int life = -1;
    private CopyTimes times;
    private OwedCopies owed = new OwedCopies();
    private HashRing ring;
    private boolean copies;
    private boolean leaves;

    SimulatedStore(World world, SimulatedRing all, SimulatedHost host) {
        this.world = world;
        this.all = all;
        this.host = host;
        ring = all.ringOf(world.now());
        world.every(LOOK_NS + world.random.nextLong(World.MS), this::tick);
    }

    /** The latest ring that this host knows. */
    HashRing ring() {
        return ring;
    }

    /** Whether this host accepts chunks from a host that uses the given ring. */
    boolean takes(HashRing theirs) {
        return host.works() && host.canSend() && host.canReceive() && ring.epoch() == theirs.epoch();
    }

    /** Stores a new chunk, as its owner or as a substitute. */
    void accept(int chunk, boolean owned) {
        chunks.set(chunk);
        if (!owned) {
            owed.add();
        }
    }

    private void learn(HashRing told) {
        if (told.epoch() <= ring.epoch()) {
            return;
        }
        ring = told;
        if (world.bug == Bug.EARLY_DELETE) {
            chunks.stream()
                    .filter(chunk -> !ring.owns(host.id, all.shardOf(chunk)))
                    .boxed()
                    .toList()
                    .forEach(chunks::clear);
            all.requireNoneLost();
        }
    }

    private void tick() {
        if (!host.works()) {
            return;
        }
        if (life != host.generation()) {
            life = host.generation();
            times = new CopyTimes();
            owed = new OwedCopies();
            copies = false;
            leaves = false;
        }
        learn(all.ringOf(host.seen()));
        if (ring.members().contains(host.id)) {
            keepCopies(host.clusterState());
        } else if (!leaves) {
            world.ask(host, () -> host.isGone() || leaves ? ring : all.join(host.id), this::learn);
        }
    }

    private void keepCopies(ClusterState state) {
        CopyEntry due = CopyEntry.due(ring.snapshot(), state);
        if (copies) {
            return;
        }
        CopyEntry written = state.find(Kind.COPIES, host.id).orElse(NOTHING_TOLD);
        CopyEntry told = all.repaysCopies ? owed.standing(written, ring.snapshot(), state) : written;
        if (!told.equals(written)) {
            // A node waits for the commit, so this report never overtakes that of the pass.
            world.send(
                    host,
                    new Change<>(
                            List.of(state.unchanged(Kind.COPIES, host.id)),
                            List.of(Kind.COPIES.put(host.id, told)),
                            null),
                    applied -> {});
        } else if (times.begins(told, due, world.nowNs() / World.MS)) {
            copies = true;
            owed.passBegins(due, state);
            pass(ring, state.living(), whole -> {
                copies = false;
                times.ended(world.nowNs() / World.MS);
                world.send(
                        host,
                        new Change<>(List.of(), List.of(Kind.COPIES.put(host.id, due.at(whole ? 100 : 0, ""))), null),
                        applied -> {});
            });
        }
    }

    /** Simulates a {@link CopyPass}, and reports whether all hosts accepted their chunks. */
    private void pass(HashRing by, Set<String> living, Consumer<Boolean> ended) {
        offer(by, byHolder(chunks, new Holders(by, living)), 1, true, ended);
    }

    /** Simulates {@link SurplusChunks}: the owners confirm their copies, and then this host deletes its own. */
    void trim(IntConsumer removed) {
        HashRing by = ring;
        if (!host.works() || !SurplusChunks.isSettled(by, host.clusterState())) {
            return;
        }
        BitSet surplus = new BitSet();
        chunks.stream().filter(chunk -> !by.owns(host.id, all.shardOf(chunk))).forEach(surplus::set);
        offer(by, byHolder(surplus, new Holders(by, by.members())), 1, true, confirmed -> {
            if (confirmed
                    && !copies
                    && ring.epoch() == by.epoch()
                    && SurplusChunks.isSettled(by, host.clusterState())) {
                surplus.and(chunks);
                chunks.andNot(surplus);
                removed.accept(surplus.cardinality());
            }
        });
    }

    private NavigableMap<String, BitSet> byHolder(BitSet offered, Holders holders) {
        NavigableMap<String, BitSet> due = new TreeMap<>();
        offered.stream().forEach(chunk -> holders.of(all.shardOf(chunk))
                .forEach(holder ->
                        due.computeIfAbsent(holder, none -> new BitSet()).set(chunk)));
        due.remove(host.id);
        return due;
    }

    /** Offers the chunks to one host at a time. */
    private void offer(
            HashRing by, NavigableMap<String, BitSet> due, int tried, boolean whole, Consumer<Boolean> ended) {
        if (due.isEmpty()) {
            ended.accept(whole);
            return;
        }
        Consumer<SimulatedStore> arrives = host.whileNodeLives(other -> {
            boolean taken = host.canSend() && other.takes(by) && !world.isLost();
            if (taken) {
                BitSet batch = due.firstEntry().getValue();
                batch.and(chunks);
                all.copy(batch, other);
            }
            if (taken || tried == TRIES) {
                due.pollFirstEntry();
                offer(by, due, 1, whole && taken, ended);
            } else {
                offer(by, due, tried + 1, whole, ended);
            }
        });
        world.after((tried == 1 ? 0 : LOOK_NS / 2) + world.delayNs(), () -> arrives.accept(all.store(due.firstKey())));
    }

    /**
     * Simulates {@code node leave}: hands the chunks over before and after leaving the ring, then discards the disk.
     */
    void leave() {
        if (!host.works() || life != host.generation() || leaves) {
            return;
        }
        leaves = true;
        whileDispensable(state -> {
            Set<String> others = new HashSet<>(state.living());
            others.remove(host.id);
            pass(ring, others, continueIfComplete(this::leaveRing));
        });
    }

    private void leaveRing() {
        ask(() -> host.isGone() ? ring : all.leave(host.id), without -> {
            learn(without);
            pass(without, without.members(), continueIfComplete(() -> whileDispensable(state -> all.left(this))));
        });
    }

    private Consumer<Boolean> continueIfComplete(Runnable next) {
        return whole -> {
            leaves = whole;
            if (whole) {
                next.run();
            }
        };
    }

    private void whileDispensable(Consumer<ClusterState> next) {
        ask(world::clusterState, state -> {
            try {
                HostRemover.requireDispensable(state, host.id);
            } catch (ClusterException refused) {
                leaves = false;
                return;
            }
            next.accept(state);
        });
    }

    /** Asks the leader. If the request times out, the host stays in the cluster. */
    private <T> void ask(Supplier<T> there, Consumer<T> answered) {
        AtomicBoolean over = new AtomicBoolean();
        Consumer<Optional<T>> first = host.whileNodeLives(answer -> {
            if (!over.getAndSet(true)) {
                answer.ifPresentOrElse(answered, () -> leaves = false);
            }
        });
        world.ask(host, there, answer -> first.accept(Optional.of(answer)));
        world.after(PATIENCE_NS, () -> first.accept(Optional.empty()));
    }
}
