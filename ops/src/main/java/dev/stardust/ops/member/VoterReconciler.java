package dev.stardust.ops.member;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.registry.RaftSettings;
import dev.stardust.scheduler.placement.VoterPlan;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.HostLabels;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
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

    private final RaftRegistry registry;
    private final Catalog catalog;
    private final EventLog events;
    private final Lane lane = Background.shared().lane("voters");
    private final Map<String, Long> deadSinceNs = new HashMap<>();
    private final Map<IncompleteHost, Long> abandonedSinceNs = new HashMap<>();
    private long nextSwapNs = System.nanoTime();

    VoterReconciler(RaftRegistry registry, Catalog catalog, EventLog events) {
        this.registry = registry;
        this.catalog = catalog;
        this.events = events;
        lane.every(POLL_MS, "checking the voters", this::reconcile);
    }

    private void reconcile() {
        replaceDeadVoters(catalog.now());
        spreadVoters(catalog.now());
        removeAbandonedPeers(catalog.now());
    }

    private void removeAbandonedPeers(Picture picture) {
        List<IncompleteHost> abandoned = IncompleteHost.all(picture, registry.peers()).stream()
                .filter(host -> !host.joining())
                .toList();
        abandonedSinceNs.keySet().retainAll(abandoned);
        long nowNs = System.nanoTime();
        for (IncompleteHost host : abandoned) {
            long ms = TimeUnit.NANOSECONDS.toMillis(nowNs - abandonedSinceNs.computeIfAbsent(host, first -> nowNs));
            if (ms >= ClusterSetting.VOTER_AFTER.ms(picture)
                    && registry.leaderTerm().isPresent()) {
                host.remove(catalog, registry).toCompletableFuture().join();
                events.add("host", host.name(), "removed: its join or leave was never completed");
            }
        }
    }

    private void replaceDeadVoters(Picture picture) {
        List<String> voters = registry.voters();
        List<String> dead = voters.stream()
                .filter(host -> picture.hosts().containsKey(host) && picture.stateOf(host) == HostState.DEAD)
                .toList();
        deadSinceNs.keySet().retainAll(dead);
        long nowNs = System.nanoTime();
        for (String host : dead) {
            long deadMs = TimeUnit.NANOSECONDS.toMillis(nowNs - deadSinceNs.computeIfAbsent(host, first -> nowNs));
            List<String> heirs =
                    VoterPlan.heirOf(host, registry.voters(), listeners(picture), HostLabels.zones(picture)).stream()
                            .toList();
            if (deadMs >= ClusterSetting.VOTER_AFTER.ms(picture)
                    && registry.leaderTerm().isPresent()
                    && !heirs.isEmpty()
                    && registry.replaceVoter(host, heirs).toCompletableFuture().join()) {
                events.add("host", picture.hostName(host), "still dead: another host has replaced it as a voter");
            }
        }
    }

    private List<String> listeners(Picture picture) {
        List<String> voters = registry.voters();
        return registry.peers().stream()
                .map(RaftSettings.Peer::id)
                .filter(host -> !voters.contains(host) && picture.living().contains(host))
                .toList();
    }

    /** A new voter restarts its Raft server, so votes move one at a time, and only while all voters are alive. */
    private void spreadVoters(Picture picture) {
        List<String> voters = registry.voters();
        if (registry.leaderTerm().isEmpty()
                || !picture.living().containsAll(voters)
                || System.nanoTime() - nextSwapNs < 0) {
            return;
        }
        List<String> heirs = listeners(picture).stream()
                .filter(host -> picture.find(Kind.DRAINS, host).isEmpty())
                .toList();
        VoterPlan.next(
                        voters,
                        heirs,
                        HostLabels.zones(picture),
                        registry.leader().orElse(""))
                .ifPresent(swap -> {
                    try {
                        if (registry.replaceVoter(swap.voter(), List.of(swap.heir()))
                                .toCompletableFuture()
                                .join()) {
                            events.add(
                                    "host",
                                    picture.hostName(swap.heir()),
                                    "is now a voter instead of " + picture.hostName(swap.voter())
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
