package dev.stardust.ops.node.metrics;

import dev.stardust.chunk.store.TierReads;
import dev.stardust.ops.node.member.NodeRuntime;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

/** Connects the metrics to the components of the node's current {@link NodeRuntime}. */
public final class GaugeWiring {
    private final Supplier<Optional<NodeRuntime>> node;

    /** @param node returns the member without waiting, or empty while the node has none */
    public GaugeWiring(Supplier<Optional<NodeRuntime>> node) {
        this.node = node;
    }

    List<GaugeCollector> collectors() {
        ServiceUse services = new ServiceUse();
        return List.of(
                collector("deployments", GaugeWiring::deployments),
                collector("services", (member, out) -> services(services, member, out)),
                collector("raft", (member, out) -> MemberGauges.raft(member.kvStore(), member.liveness(), out)),
                collector(
                        "cluster",
                        (member, out) -> MemberGauges.cluster(
                                member.stateCache(), member.kvStore(), member.liveness(), member.buckets(), out)),
                collector("host", (member, out) -> MemberGauges.host(member.identity(), member.stateCache(), out)),
                collector("vms", (member, out) -> MemberGauges.vms(member.identity(), member.hostClient(), out)),
                collector(
                        "memory",
                        (member, out) -> MemberGauges.memory(
                                member.memoryRuntime().measure(),
                                member.memoryRuntime().shortage(),
                                out)),
                collector("file-systems", (member, out) -> MemberGauges.fileSystems(member.fileSystems(), out)),
                collector("ingress", (member, out) -> IngressMetrics.read(member.clusterNetwork(), out)),
                collector("tiers", (member, out) -> MemberGauges.tiers(member.tiers(), out)),
                collector(
                        "store",
                        (member, out) -> MemberGauges.store(
                                member.identity(),
                                member.stateCache(),
                                member.kvStore(),
                                member.chunks(),
                                member.checks(),
                                out)));
    }

    private static void deployments(NodeRuntime member, Samples out) {
        if (member.kvStore().leaderTerm().isPresent() && !member.liveness().isCutOff()) {
            DeploymentGauges.read(member.stateCache().now(), member.hostClient(), out);
        }
    }

    private static void services(ServiceUse services, NodeRuntime member, Samples out) {
        String host = member.identity().hostId();
        services.read(
                member.stateCache().now(),
                host,
                member.hostClient().look(host).toCompletableFuture().join(),
                member.memoryRuntime().loads(),
                out);
    }

    private GaugeCollector collector(String group, BiConsumer<NodeRuntime, Samples> read) {
        return new GaugeCollector(group, out -> node.get().ifPresent(member -> read.accept(member, out)));
    }

    Optional<NodeState> state() {
        return node.get().map(member -> NodeState.ofMember(member.liveness(), member.kvStore()));
    }

    Optional<TierReads> tierReads() {
        return node.get().map(member -> member.store().reads());
    }
}
