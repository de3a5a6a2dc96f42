package dev.stardust.ops.metrics;

import dev.stardust.chunk.store.TierReads;
import dev.stardust.ops.member.Member;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

/** Connects the metrics to the components of the node's current {@link Member}. */
public final class GaugeWiring {
    private final Supplier<Optional<Member>> node;

    /** @param node returns the member without waiting, or empty while the node has none */
    public GaugeWiring(Supplier<Optional<Member>> node) {
        this.node = node;
    }

    List<GaugeCollector> collectors() {
        return List.of(
                collector("raft", (member, out) -> MemberGauges.raft(member.registry(), member.liveness(), out)),
                collector(
                        "cluster",
                        (member, out) -> MemberGauges.cluster(
                                member.catalog(), member.registry(), member.liveness(), member.buckets(), out)),
                collector("host", (member, out) -> MemberGauges.host(member.identity(), member.catalog(), out)),
                collector("vms", (member, out) -> MemberGauges.vms(member.identity(), member.hostDesk(), out)),
                collector(
                        "memory",
                        (member, out) -> MemberGauges.memory(
                                member.memoryRuntime().measure(),
                                member.memoryRuntime().shortage(),
                                out)),
                collector("file-systems", (member, out) -> MemberGauges.fileSystems(member.fileSystems(), out)),
                collector("tiers", (member, out) -> MemberGauges.tiers(member.tiers(), out)),
                collector(
                        "store",
                        (member, out) -> MemberGauges.store(
                                member.identity(),
                                member.catalog(),
                                member.registry(),
                                member.chunks(),
                                member.checks(),
                                out)));
    }

    private GaugeCollector collector(String group, BiConsumer<Member, Samples> read) {
        return new GaugeCollector(group, out -> node.get().ifPresent(member -> read.accept(member, out)));
    }

    Optional<NodeState> state() {
        return node.get().map(member -> NodeState.ofMember(member.liveness(), member.registry()));
    }

    Optional<TierReads> tierReads() {
        return node.get().map(member -> member.store().reads());
    }
}
