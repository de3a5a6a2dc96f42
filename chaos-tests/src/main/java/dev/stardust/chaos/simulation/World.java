package dev.stardust.chaos.simulation;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.kv.TxnResult;
import dev.stardust.cluster.kv.WatchEvent;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.PriorityQueue;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The discrete-event simulator: it provides the clock, the network and the cluster state. The cluster state is a single
 * log, because Raft is tested separately. Times are in nanoseconds.
 */
final class World implements KvStore {
    static final long MS = 1_000_000;

    final SplittableRandom random;
    final Bug bug;
    final List<SimulatedHost> hosts = new ArrayList<>();
    final Invariants invariants = new Invariants(this);

    /** Whether guests write to replicated volumes. The ring does not replicate those writes. */
    boolean guestsWrite = true;

    private record Due(long atNs, long number, Runnable task) {}

    private final PriorityQueue<Due> due =
            new PriorityQueue<>(Comparator.comparingLong(Due::atNs).thenComparingLong(Due::number));
    private final StateCache stateCache;
    private Consumer<List<WatchEvent>> watcher;
    private KvState state = KvState.EMPTY;
    private long nowNs;
    private long numbers;
    private long term = 1;
    private SimulatedHost leader;
    private boolean stormy;

    World(long seed, Bug bug) {
        random = new SplittableRandom(seed);
        this.bug = bug;
        stateCache = StateCache.of(this);
    }

    long nowNs() {
        return nowNs;
    }

    String id() {
        return Long.toString(++numbers);
    }

    ClusterState clusterState() {
        return stateCache.now();
    }

    /** While this is on, some messages are delayed by seconds or lost. */
    void setUnreliableNetwork(boolean on) {
        stormy = on;
    }

    void after(long ns, Runnable task) {
        due.add(new Due(nowNs + ns, ++numbers, task));
    }

    void every(long ns, Runnable task) {
        after(ns, () -> {
            task.run();
            every(ns, task);
        });
    }

    /** Advances the clock and returns the number of steps that ran. */
    long run(long ns) {
        long endNs = nowNs + ns;
        long steps = 0;
        for (; !due.isEmpty() && due.peek().atNs() <= endNs; steps++) {
            Due next = due.remove();
            nowNs = next.atNs();
            next.task().run();
            invariants.afterStep();
        }
        nowNs = endNs;
        return steps;
    }

    private boolean hasMajority() {
        return hosts.stream()
                        .limit(Fence.LEAST_VOTERS)
                        .filter(SimulatedHost::canSend)
                        .count()
                > Fence.LEAST_VOTERS / 2;
    }

    /** Elects a new leader if needed. An isolated leader still believes that it leads, in its old term. */
    void elect() {
        if ((leader == null || !leader.canSend() || !leader.hasTerm()) && hasMajority()) {
            List<SimulatedHost> voters = hosts.stream()
                    .limit(Fence.LEAST_VOTERS)
                    .filter(SimulatedHost::canSend)
                    .toList();
            leader = voters.get(random.nextInt(voters.size()));
            leader.leads(++term);
        }
    }

    boolean isReachedBy(SimulatedHost host) {
        return host.canSend() && leader != null && leader.canSend() && hasMajority();
    }

    long delayNs() {
        return (stormy && random.nextInt(25) == 0 ? random.nextLong(20_000) : 1 + random.nextLong(30)) * MS;
    }

    boolean isLost() {
        return stormy && random.nextInt(40) == 0;
    }

    /** Sends a request to the leader. Both the request and the response may be delayed or lost. */
    <T> void ask(SimulatedHost from, Supplier<T> there, Consumer<T> answered) {
        if (!isReachedBy(from) || isLost()) {
            return;
        }
        Consumer<T> hears = from.whileNodeLives(answered);
        after(delayNs(), () -> {
            if (leader.canSend() && hasMajority()) {
                T answer = there.get();
                if (from.canReceive() && !isLost()) {
                    after(delayNs(), () -> hears.accept(answer));
                }
            }
        });
    }

    void send(SimulatedHost from, Change<?> change, Consumer<Boolean> applied) {
        ask(from, () -> apply(new Txn(id(), change.when(), change.then())), applied);
    }

    /** Changes the cluster state at once, as an operator's command on the leader would. */
    void write(List<Op> ops) {
        apply(new Txn(id(), List.of(), ops));
    }

    boolean apply(Txn txn) {
        ClusterState before = clusterState();
        KvState.Applied applied = state.apply(term, state.index() + 1, txn);
        state = applied.state();
        if (!applied.events().isEmpty()) {
            watcher.accept(applied.events());
            invariants.afterChange(before, clusterState());
        }
        return applied.result().applied();
    }

    @Override
    public CompletionStage<TxnResult> commit(Txn txn) {
        return CompletableFuture.completedStage(new TxnResult(apply(txn), state.revision(), term));
    }

    @Override
    public CompletionStage<KvState> current() {
        return CompletableFuture.completedStage(state);
    }

    @Override
    public KvState now() {
        return state;
    }

    @Override
    public OptionalLong leaderTerm() {
        return OptionalLong.of(term);
    }

    @Override
    public Optional<String> leader() {
        return Optional.ofNullable(leader).map(host -> host.id);
    }

    @Override
    public Watch watch(Consumer<List<WatchEvent>> listener) {
        watcher = listener;
        return () -> {};
    }
}
