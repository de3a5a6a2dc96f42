package dev.stardust.ops.node.member;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.RaftSettings;
import dev.stardust.ops.cluster.IncompleteHost;
import dev.stardust.scheduler.placement.VoterPlan;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostLabels;
import dev.stardust.vm.state.HostState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Maintains the Raft membership, on the leader. It replaces a voter that stays dead with a live host; a host that was
 * stopped on purpose keeps its vote. It spreads the voters over the zones, and removes Raft peers left behind by interrupted joins and leaves.
 */
final class VoterReconciler implements AutoCloseable {
    private static final long POLL_MS = 2_000;
    private static final long SWAP_INTERVAL_NS = TimeUnit.SECONDS.toNanos(15);

    private final RaftKvStore kvStore;
    private final StateCache stateCache;
    private final EventLog events;
    private final Lane lane = Background.shared().lane("voters");
    private final Map<String, Long> deadSinceNs = new HashMap<>();
    private final Map<IncompleteHost, Long> abandonedSinceNs = new HashMap<>();
    private long nextSwapNs = System.nanoTime();

    VoterReconciler(RaftKvStore kvStore, StateCache stateCache, EventLog events) {
        this.kvStore = kvStore;
        this.stateCache = stateCache;
        this.events = events;
        lane.every(POLL_MS, "checking the voters", this::reconcile);
    }

    private void reconcile() {
        replaceDeadVoters(stateCache.now());
        spreadVoters(stateCache.now());
        removeAbandonedPeers(stateCache.now());
    }

    private void removeAbandonedPeers(ClusterState state) {
        List<IncompleteHost> abandoned = IncompleteHost.all(state, kvStore.peers()).stream()
                .filter(host -> !host.joining())
                .toList();
        abandonedSinceNs.keySet().retainAll(abandoned);
        long nowNs = System.nanoTime();
        for (IncompleteHost host : abandoned) {
            long ms = TimeUnit.NANOSECONDS.toMillis(nowNs - abandonedSinceNs.computeIfAbsent(host, first -> nowNs));
            if (ms >= ClusterSetting.VOTER_AFTER.ms(state)
                    && kvStore.leaderTerm().isPresent()) {
                host.remove(stateCache, kvStore).toCompletableFuture().join();
                events.add("host", host.name(), "removed: its join or leave was never completed");
            }
        }
    }

    private void replaceDeadVoters(ClusterState state) {
        List<String> voters = kvStore.voters();
        List<String> dead = voters.stream()
                .filter(host -> state.hosts().containsKey(host) && state.stateOf(host) == HostState.DEAD)
                .toList();
        deadSinceNs.keySet().retainAll(dead);
        long nowNs = System.nanoTime();
        for (String host : dead) {
            long deadMs = TimeUnit.NANOSECONDS.toMillis(nowNs - deadSinceNs.computeIfAbsent(host, first -> nowNs));
            List<String> heirs =
                    VoterPlan.heirOf(host, kvStore.voters(), listeners(state), HostLabels.zones(state)).stream()
                            .toList();
            if (deadMs >= ClusterSetting.VOTER_AFTER.ms(state)
                    && kvStore.leaderTerm().isPresent()
                    && !heirs.isEmpty()
                    && kvStore.replaceVoter(host, heirs).toCompletableFuture().join()) {
                events.add("host", state.hostName(host), "still dead: another host has replaced it as a voter");
            }
        }
    }

    private List<String> listeners(ClusterState state) {
        List<String> voters = kvStore.voters();
        return kvStore.peers().stream()
                .map(RaftSettings.Peer::id)
                .filter(host -> !voters.contains(host) && state.living().contains(host))
                .toList();
    }

    /** A new voter restarts its Raft server, so votes move one at a time, and only while all voters are alive. */
    private void spreadVoters(ClusterState state) {
        List<String> voters = kvStore.voters();
        if (kvStore.leaderTerm().isEmpty()
                || !state.living().containsAll(voters)
                || System.nanoTime() - nextSwapNs < 0) {
            return;
        }
        List<String> heirs = listeners(state).stream()
                .filter(host -> state.find(Kind.DRAINS, host).isEmpty())
                .toList();
        VoterPlan.next(voters, heirs, HostLabels.zones(state), kvStore.leader().orElse(""))
                .ifPresent(swap -> {
                    try {
                        if (kvStore.replaceVoter(swap.voter(), List.of(swap.heir()))
                                .toCompletableFuture()
                                .join()) {
                            events.add(
                                    "host",
                                    state.hostName(swap.heir()),
                                    "is now a voter instead of " + state.hostName(swap.voter())
                                            + ", to spread the voters over the zones");
                        }
                    } finally {
                        nextSwapNs = System.nanoTime() + SWAP_INTERVAL_NS;
                    }
                });
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
