package dev.stardust.ops.cluster;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.StoreStats;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.member.SingleCount;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Cluster;
import dev.stardust.scheduler.placement.LossPlan;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.CopyEntry;
import dev.stardust.vm.catalog.CpuBaseline;
import dev.stardust.vm.catalog.DefaultReplication;
import dev.stardust.vm.catalog.HostLabels;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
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
        Supplier<Catalog> catalog,
        Supplier<RaftRegistry> registry,
        Supplier<Liveness> liveness,
        Supplier<TlsStage> tlsStage,
        Supplier<ChunkNode> chunkNode) {
    /** The plans for the loss of each host take too long for the thread that reads the cluster state. */
    private static final Lane LANE = Background.shared().lane("cluster-status", 2);

    public static CompletionStage<Picture> shown(Catalog catalog, boolean cutOff) {
        return cutOff ? CompletableFuture.completedStage(catalog.now()) : catalog.shown();
    }

    public CompletionStage<Cluster> cluster() {
        Identity identity = this.identity.get();
        Catalog catalog = this.catalog.get();
        RaftRegistry registry = this.registry.get();
        TlsStage tlsStage = this.tlsStage.get();
        ChunkNode chunkNode = this.chunkNode.get();
        boolean cutOff = liveness.get().lacksMajority();
        return shown(catalog, cutOff)
                .thenApplyAsync(picture -> describe(identity, registry, tlsStage, chunkNode, picture, cutOff), LANE);
    }

    private static Cluster describe(
            Identity identity,
            RaftRegistry registry,
            TlsStage tlsStage,
            ChunkNode chunkNode,
            Picture picture,
            boolean cutOff) {
        StoreStats stats = chunkNode.store().stats();
        Optional<RingSnapshot> ring = registry.now().get(RingSnapshot.KEY).map(e -> RingSnapshot.fromJson(e.value()));
        return new Cluster(
                identity.cluster(),
                registry.leader()
                        .filter(known -> !cutOff)
                        .map(picture::hostName)
                        .orElse(Nodes.NO_LEADER),
                registry.leaderTerm().orElse(0),
                picture.hosts().size(),
                picture.living().size(),
                picture.vms().size(),
                picture.all(Kind.IMAGES).size(),
                stats.chunks(),
                stats.storedBytes(),
                ring.map(RingSnapshot::epoch).orElse(null),
                ring.map(RingSnapshot::replication).orElse(null),
                ring.map(now -> copying(picture, CopyEntry.due(now, picture))).orElse(null),
                tlsStage != TlsStage.PLAIN,
                ring.map(now -> singleCopies(identity, registry, chunkNode, picture, CopyEntry.due(now, picture)))
                        .orElse(null),
                picture.full().stream().map(picture::hostName).sorted().toList(),
                switching(tlsStage, picture),
                losses(picture, registry.voters()),
                CpuBaseline.difference(picture).orElse(null),
                DefaultReplication.awaitingStart(picture));
    }

    private static List<Nodes.Loss> losses(Picture picture, List<String> voters) {
        boolean hasZones = !HostLabels.zones(picture).byHost().isEmpty();
        boolean protects = picture.vms().values().stream().anyMatch(picture::failsOver);
        return Stream.of(LossPlan.Scope.values())
                .filter(scope -> hasZones || scope == LossPlan.Scope.HOST)
                .map(scope -> loss(
                        picture, scope, protects ? LossPlan.holdingMajority(picture, scope, voters) : Optional.empty()))
                .toList();
    }

    private static Nodes.Loss loss(Picture picture, LossPlan.Scope scope, Optional<String> majority) {
        Optional<LossPlan.Shortfall> worst =
                LossPlan.of(picture, scope).stream().findFirst();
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
    private static List<Nodes.Switching> switching(TlsStage tlsStage, Picture picture) {
        if (picture.find(Kind.SETTINGS, Kind.SECURED_BY).isEmpty()) {
            return null;
        }

        List<Nodes.Switching> behind = picture.hosts().values().stream()
                .filter(host -> host.tlsStage().takesPlainText())
                .map(host -> new Nodes.Switching(host.name(), host.tlsStage().label()))
                .sorted(Comparator.comparing(Nodes.Switching::host))
                .toList();
        return behind.isEmpty() ? null : behind;
    }

    /** Adds up the counts that the hosts reported, without reading any chunk. */
    private static Nodes.SingleCopies singleCopies(
            Identity identity, RaftRegistry registry, ChunkNode chunkNode, Picture picture, CopyEntry due) {
        if (picture.living().equals(Set.of(identity.hostId()))) {
            return new Nodes.SingleCopies(chunkNode.store().stats().chunks(), List.of());
        }
        long chunks = 0;
        List<String> uncounted = new ArrayList<>();
        for (String host : picture.living()) {
            if (picture.find(Kind.COPIES, host)
                    .filter(told -> told.percentOf(due) == 100)
                    .isEmpty()) {
                OptionalLong told = SingleCount.toldBy(host, registry.now(), due);
                chunks += told.orElse(0);
                if (told.isEmpty()) {
                    uncounted.add(picture.hostName(host));
                }
            }
        }
        return new Nodes.SingleCopies(chunks, uncounted);
    }

    private static List<Nodes.Copying> copying(Picture picture, CopyEntry due) {
        return picture.living().stream()
                .map(host -> {
                    CopyEntry told = picture.find(Kind.COPIES, host)
                            .orElse(due.at(0, "its Stardust version does not replicate chunks: upgrade it"));
                    return new Nodes.Copying(
                            picture.hostName(host), told.percentOf(due), told.problem(), told.disabled());
                })
                .filter(host -> host.percent() < 100)
                .toList();
    }
}
