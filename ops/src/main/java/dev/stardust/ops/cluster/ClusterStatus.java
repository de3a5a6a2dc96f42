package dev.stardust.ops.cluster;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.StoreStats;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Cluster;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.scheduler.placement.LossPlan;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.CpuBaseline;
import dev.stardust.vm.state.DefaultReplication;
import dev.stardust.vm.state.HostLabels;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Reports the cluster's leader, size and replication progress. */
public record ClusterStatus(
        Supplier<Identity> identity,
        Supplier<StateCache> stateCache,
        Supplier<RaftKvStore> kvStore,
        Supplier<Liveness> liveness,
        Supplier<TlsStage> tlsStage,
        Supplier<ChunkNode> chunkNode) {
    /** The plans for the loss of each host take too long for the thread that reads the cluster state. */
    private static final Lane LANE = Background.shared().lane("cluster-status", 2);

    public static CompletionStage<ClusterState> shown(StateCache stateCache, boolean cutOff) {
        return cutOff ? CompletableFuture.completedStage(stateCache.now()) : stateCache.shown();
    }

    public CompletionStage<Cluster> cluster() {
        Identity identity = this.identity.get();
        StateCache stateCache = this.stateCache.get();
        RaftKvStore kvStore = this.kvStore.get();
        TlsStage tlsStage = this.tlsStage.get();
        ChunkNode chunkNode = this.chunkNode.get();
        boolean cutOff = liveness.get().lacksMajority();
        return shown(stateCache, cutOff)
                .thenApplyAsync(state -> describe(identity, kvStore, tlsStage, chunkNode, state, cutOff), LANE);
    }

    private static Cluster describe(
            Identity identity,
            RaftKvStore kvStore,
            TlsStage tlsStage,
            ChunkNode chunkNode,
            ClusterState state,
            boolean cutOff) {
        StoreStats stats = chunkNode.store().stats();
        Optional<RingSnapshot> ring = kvStore.now().get(RingSnapshot.KEY).map(e -> RingSnapshot.fromJson(e.value()));
        return new Cluster(
                identity.cluster(),
                kvStore.leader().filter(known -> !cutOff).map(state::hostName).orElse(Nodes.NO_LEADER),
                kvStore.leaderTerm().orElse(0),
                state.hosts().size(),
                state.living().size(),
                state.vms().size(),
                state.all(Kind.IMAGES).size(),
                stats.chunks(),
                stats.storedBytes(),
                ring.map(RingSnapshot::epoch).orElse(null),
                ring.map(RingSnapshot::replication).orElse(null),
                ring.map(now -> copying(state, CopyEntry.due(now, state))).orElse(null),
                tlsStage != TlsStage.PLAIN,
                ring.map(now -> singleCopies(identity, kvStore, chunkNode, state, CopyEntry.due(now, state)))
                        .orElse(null),
                state.full().stream().map(state::hostName).sorted().toList(),
                switching(state),
                losses(state, kvStore.voters()),
                CpuBaseline.difference(state).orElse(null),
                DefaultReplication.awaitingStart(state));
    }

    private static List<Nodes.Loss> losses(ClusterState state, List<String> voters) {
        boolean hasZones = !HostLabels.zones(state).byHost().isEmpty();
        boolean protects = state.vms().values().stream().anyMatch(state::failsOver);
        return Stream.of(LossPlan.Scope.values())
                .filter(scope -> hasZones || scope == LossPlan.Scope.HOST)
                .map(scope -> loss(
                        state, scope, protects ? LossPlan.holdingMajority(state, scope, voters) : Optional.empty()))
                .toList();
    }

    private static Nodes.Loss loss(ClusterState state, LossPlan.Scope scope, Optional<String> majority) {
        Optional<LossPlan.Shortfall> worst = LossPlan.of(state, scope).stream().findFirst();
        return new Nodes.Loss(
                scope.label(),
                worst.isEmpty() && majority.isEmpty(),
                worst.map(LossPlan.Shortfall::vms).orElse(List.of()),
                majority.map(lost -> "the loss of " + lost
                                + " would leave no majority of the voters, so no VM would fail over")
                        .or(() -> worst.map(LossPlan.Shortfall::text))
                        .orElse("the loss of any one " + scope.label()
                                + " would leave capacity for all VMs that can fail over"));
    }

    /** Returns the hosts that still accept plain text, or null unless a switch to TLS is unfinished. */
    private static List<Nodes.Switching> switching(ClusterState state) {
        if (state.find(Kind.SETTINGS, Kind.SECURED_BY).isEmpty()) {
            return null;
        }

        List<Nodes.Switching> behind = state.hosts().values().stream()
                .filter(host -> host.tlsStage().takesPlainText())
                .map(host -> new Nodes.Switching(host.name(), host.tlsStage().label()))
                .sorted(Comparator.comparing(Nodes.Switching::host))
                .toList();
        return behind.isEmpty() ? null : behind;
    }

    /** Adds up the counts that the hosts reported, without reading any chunk. */
    private static Nodes.SingleCopies singleCopies(
            Identity identity, RaftKvStore kvStore, ChunkNode chunkNode, ClusterState state, CopyEntry due) {
        if (state.living().equals(Set.of(identity.hostId()))) {
            return new Nodes.SingleCopies(chunkNode.store().stats().chunks(), List.of());
        }
        long chunks = 0;
        List<String> uncounted = new ArrayList<>();
        for (String host : state.living()) {
            if (state.find(Kind.COPIES, host)
                    .filter(told -> told.percentOf(due) == 100)
                    .isEmpty()) {
                OptionalLong told = SingleCount.toldBy(host, kvStore.now(), due);
                chunks += told.orElse(0);
                if (told.isEmpty()) {
                    uncounted.add(state.hostName(host));
                }
            }
        }
        return new Nodes.SingleCopies(chunks, uncounted);
    }

    private static List<Nodes.Copying> copying(ClusterState state, CopyEntry due) {
        return state.living().stream()
                .map(host -> {
                    CopyEntry told = state.find(Kind.COPIES, host)
                            .orElse(due.at(0, "its Stardust version does not replicate chunks: upgrade it"));
                    return new Nodes.Copying(
                            state.hostName(host), told.percentOf(due), told.problem(), told.disabled());
                })
                .filter(host -> host.percent() < 100)
                .toList();
    }
}
