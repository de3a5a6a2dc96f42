package dev.stardust.scheduler.move;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Op;
import dev.stardust.scheduler.TestCluster;
import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.scheduler.rollout.FakeHosts;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.CpuUseEntry;
import dev.stardust.vm.state.DrainEntry;
import dev.stardust.vm.state.HostLabels;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MemoryUseEntry;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

/** The moves and the reasons of {@code rebalance --dry-run}. */
class RebalancePlannerTest {
    private static final FakeHosts FAKE = new FakeHosts();

    private final SimulatedBalance cluster = new SimulatedBalance(FAKE);

    @AfterAll
    static void close() {
        FAKE.close();
    }

    private void assertNoMove(String summary, Map<String, String> staying) {
        assertEquals(new RebalancePlanner.Proposal(List.of(), staying, summary), cluster.dryRun(false));
    }

    private List<String> moving(boolean force) {
        return cluster.dryRun(force).moves().stream()
                .map(RebalancePlan.Step::vm)
                .toList();
    }

    @Test
    void nothingToDoHasItsOwnReason() {
        cluster.join("a");
        assertNoMove("the cluster has only one host", Map.of());
        cluster.join("b");
        assertNoMove("the cluster has no VMs", Map.of());
        cluster.start("x", 1, 128, "a").write(Kind.MEMORY_USE.put("a", new MemoryUseEntry(0, 0, Map.of(), "", 50)));
        assertNoMove(
                "the cluster is balanced: no single move would even out reserved memory (0.0 % to 1.0 % per host)",
                Map.of("x1", "moving it would not even out the hosts"));

        cluster.start("y", 1, 128, "b").write(Kind.DRAINS.put("b", new DrainEntry(null)));
        String drained = "b is drained (undo with 'stardust node ready b')";
        assertNoMove(
                "only a is available: " + drained,
                Map.of("x1", "no other host is available", "y1", "its host " + drained));

        cluster.remove("y1");
        cluster.start("x", 2, 128, "a").write(Kind.DRAINS.delete("b"), ClusterSetting.REBALANCE.set("pack"));
        String packs = "the cluster setting 'rebalance' is pack";
        String stays = packs + ", and not all VMs of its host can move to a fuller host";
        assertNoMove(
                "no host can be emptied, and memory is not evened out, because " + packs,
                Map.of("x1", stays, "x2", stays));
    }

    @Test
    void eachVmOfAnUnevenClusterHasItsOwnReason() {
        VmEntry fixed = TestCluster.entry("fixed", 128)
                .under(RunPolicy.builder().stays(true).build());
        VmEntry picky = TestCluster.entry("picky", 128)
                .under(RunPolicy.builder().require(Map.of("zone", "east")).build());
        cluster.join("a", "b").start(fixed, "a").start(picky, "a").start("off", 2, 128, "a");
        cluster.write(Kind.LABELS.put("a", new HostLabels(Map.of("zone", "east"))));
        cluster.states.putAll(Map.of("off1", VmState.STOPPED, "off2", VmState.SLEEPING));
        assertNoMove(
                "no VM can be moved: all 4 VMs whose move would help must stay",
                Map.of(
                        "fixed", "it has 'rebalance: false'",
                        "picky", "a move to b would even out memory. However, b lacks the required labels {zone=east}",
                        "off1", "its state is 'stopped', and rebalancing moves only running VMs",
                        "off2", "its state is 'sleeping', and rebalancing moves only running VMs"));
    }

    @Test
    void idleVmsMoveBetweenEquallyBusyHosts() {
        cluster.join("a", "b").start("x", 2, 128, "a").write(Kind.CPU_USE.put("b", new CpuUseEntry(7_600, Map.of())));
        assertEquals(
                "a move to b would even out memory. However, the CPU load of b would be too high",
                cluster.dryRun(false).staying().get("x1"));
        cluster.write(Kind.CPU_USE.put("a", new CpuUseEntry(7_200, Map.of())));
        assertEquals(List.of("x1"), moving(false));
    }

    @Test
    void aMoveInProgressCountsOnlyOnItsTarget() {
        cluster.join("a", "b").start("x", 4, 128, "a");
        cluster.write(new MoveEntry("m", "b", null).reserve("x1").toArray(Op[]::new));
        cluster.write(new MoveEntry("n", "b", null).reserve("x2").toArray(Op[]::new));
        assertEquals(List.of(), moving(false));
    }

    @Test
    void onlyAForcedMoveBreaksConnections() {
        cluster.join("a", "b").start(TestCluster.entry("large", 8_192).pinnedTo("a"), "a");
        ResolvedSpec.Nic nat = new ResolvedSpec.Nic(null, null, 0, 0, List.of(), null);
        start("nat-idle", nat, Map.of("tcp_connections", 2L, "tcp_external_connections", 0L));
        start("nat-busy", nat, Map.of("tcp_external_connections", 1L, "tcp_accepted_connections", 1L));
        start("nat-no-agent", nat, Map.of());
        assertEquals(List.of("nat-idle"), moving(false));
        assertEquals(3, moving(true).size());

        ClusterInterface member = new ClusterInterface(List.of("net"), null, null, null, null, List.of());
        ResolvedSpec.Nic inside = new ResolvedSpec.Nic(null, null, 0, 0, List.of(), null, member);
        start("to-peer", inside, Map.of("tcp_external_connections", 3L, "tcp_outgoing_connections", 0L));
        start("to-outside", inside, Map.of("tcp_external_connections", 1L, "tcp_outgoing_connections", 1L));
        start("old-server", inside, Map.of("tcp_external_connections", 2L, "tcp_accepted_connections", 2L));
        start("old-client", inside, Map.of("tcp_external_connections", 2L, "tcp_accepted_connections", 1L));
        Map<String, String> staying = cluster.dryRun(false).staying();
        assertEquals(
                List.of("nat-busy", "nat-no-agent", "old-client", "to-outside"),
                staying.keySet().stream()
                        .filter(vm -> staying.get(vm).contains("--force"))
                        .toList());
        assertTrue(staying.get("to-outside").startsWith("it has open connections to the outside"), staying::toString);

        start("no-agent", inside, Map.of());
        assertEquals("b", cluster.otherHost("to-outside"), "under memory pressure, the alternative is sleep");
        assertEquals("b", cluster.otherHost("no-agent"));
        assertThrows(CompletionException.class, () -> cluster.otherHost("nat-busy"));
    }

    private void start(String name, ResolvedSpec.Nic nic, Map<String, Long> metrics) {
        VmEntry vm = TestCluster.entry(name, 128);
        cluster.start(vm.with(vm.spec().toBuilder().networks(List.of(nic)).build()), "a");
        cluster.metrics.put(name, metrics);
    }
}
