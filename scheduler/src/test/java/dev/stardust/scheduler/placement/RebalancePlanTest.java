package dev.stardust.scheduler.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.HostState;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

final class RebalancePlanTest {
    private static HostView host(String id, int memoryMib, String zone) {
        return new HostView(
                id,
                id,
                HostState.ALIVE,
                memoryMib,
                0,
                0,
                List.of("kvm"),
                Map.of(),
                Set.of(),
                false,
                Map.of("zone", zone),
                false,
                false,
                HostCpus.UNKNOWN);
    }

    private static PlacementRequest vm(
            String name, int mib, String group, Map<String, String> require, Map<String, String> prefer) {
        return new PlacementRequest(
                name,
                host -> mib,
                "",
                "",
                group,
                Set.of(),
                RunPolicy.builder()
                        .restart(RunPolicy.Restart.NEVER)
                        .from(RunPolicy.Origin.IMAGE)
                        .require(require)
                        .prefer(prefer)
                        .build(),
                Map.of(),
                Set.of(),
                any -> Optional.empty(),
                CpuNeed.NONE);
    }

    private static List<HostView> loaded(List<HostView> empty, Collection<RebalancePlan.Candidate> vms) {
        Map<String, HostView> hosts = new TreeMap<>();
        empty.forEach(host -> hosts.put(host.id(), host));
        vms.forEach(vm -> hosts.compute(vm.host(), (id, host) -> host.with(vm.demand())));
        return List.copyOf(hosts.values());
    }

    private static Map<String, String> blocked(List<HostView> empty, PlacementRequest... onA) {
        Map<String, RebalancePlan.Candidate> vms = new TreeMap<>();
        for (PlacementRequest vm : onA) {
            vms.put(vm.vm(), new RebalancePlan.Candidate(vm, "a", 0));
        }
        List<HostView> hosts = loaded(empty, vms.values());
        return RebalancePlan.blocked(
                hosts, ZoneCounts.of(hosts), vms, RebalancePlan.of(hosts, List.copyOf(vms.values()), 10));
    }

    @Test
    void aMoveThatTheRulesCallForIsExplainedIfNoHostCanTakeIt() {
        List<HostView> hosts = List.of(host("a", 4096, "east"), host("b", 150, "west"));
        Map<String, String> west = Map.of("zone", "west");
        String full = ". However, b has 50 MiB free of 150, but 100 MiB is needed including overhead";
        assertEquals(
                Map.of("y", "b has labels that the VM prefers" + full),
                blocked(hosts, vm("x", 100, "", Map.of(), west), vm("y", 100, "", Map.of(), west)));
        assertEquals(
                Map.of("y", "a lacks labels that the VM requires" + full),
                blocked(hosts, vm("x", 100, "", west, Map.of()), vm("y", 100, "", west, Map.of())));
        assertEquals(
                Map.of("x", "no available host has the required labels {zone=north}"),
                blocked(hosts, vm("x", 100, "", Map.of("zone", "north"), Map.of())));
        assertEquals(
                Set.of("x", "y"),
                blocked(hosts, vm("x", 200, "web", Map.of(), Map.of()), vm("y", 200, "web", Map.of(), Map.of()))
                        .keySet());
    }

    @Test
    void aVmIsNotBlockedIfAnotherMoveMeetsItsRules() {
        List<HostView> hosts = List.of(host("a", 4096, "east"), host("b", 150, "west"));
        assertEquals(
                Map.of(),
                blocked(hosts, vm("x", 100, "web", Map.of(), Map.of()), vm("y", 200, "web", Map.of(), Map.of())));
    }

    @Test
    void prefersCheapestMigrationAndGivesTheReason() {
        List<RebalancePlan.Candidate> vms = List.of(
                new RebalancePlan.Candidate(vm("heavy", 300, "", Map.of(), Map.of()), "a", 200 << 20),
                new RebalancePlan.Candidate(vm("light", 300, "", Map.of(), Map.of()), "a", 1 << 20));
        assertEquals(
                List.of(
                        new RebalancePlan.Step(
                                "light",
                                "a",
                                "b",
                                1 << 20,
                                "reserved memory falls from 60 % to 30 % on a, and rises from 0 % to 30 % on b, for about 1 MiB sent")),
                RebalancePlan.of(loaded(List.of(host("a", 1000, "x"), host("b", 1000, "x")), vms), vms, 10));
        assertEquals(
                List.of(), RebalancePlan.of(loaded(List.of(host("a", 4000, "x"), host("b", 4000, "x")), vms), vms, 10));
    }

    @Test
    void randomClustersConvergeWithoutOvercommit() {
        int moves = 0;
        for (int seed = 0; seed < 1_000; seed++) {
            Random random = new Random(seed);
            List<HostView> empty = IntStream.range(0, 2 + random.nextInt(10))
                    .mapToObj(i -> host("h" + i, 1024 << random.nextInt(4), "z" + random.nextInt(2)))
                    .toList();
            Map<String, RebalancePlan.Candidate> vms = scattered(empty, random);
            int budget = 3 * vms.size();
            List<RebalancePlan.Step> steps;
            do {
                steps = RebalancePlan.of(loaded(empty, vms.values()), List.copyOf(vms.values()), 2);
                steps.forEach(step -> vms.compute(
                        step.vm(), (name, vm) -> new RebalancePlan.Candidate(vm.demand(), step.to(), vm.bytes())));
                budget -= steps.size();
                moves += steps.size();
                assertTrue(budget >= 0, "no rest with seed " + seed);
                assertTrue(loaded(empty, vms.values()).stream().allMatch(host -> host.freeMib() >= 0), "seed " + seed);
            } while (!steps.isEmpty());
        }
        assertTrue(moves > 1_000, "moves: " + moves);
    }

    /** Places VMs unevenly: the first hosts get the most. */
    private static Map<String, RebalancePlan.Candidate> scattered(List<HostView> empty, Random random) {
        Map<String, RebalancePlan.Candidate> vms = new TreeMap<>();
        for (int i = random.nextInt(30); i > 0; i--) {
            int mib = 64 << random.nextInt(4);
            Map<String, String> zone = Map.of("zone", "z" + random.nextInt(2));
            PlacementRequest demand = vm(
                    "vm" + i,
                    mib,
                    random.nextInt(3) == 0 ? "g" + random.nextInt(2) : "",
                    random.nextInt(8) == 0 ? zone : Map.of(),
                    random.nextInt(5) == 0 ? zone : Map.of());
            HostView host = loaded(empty, vms.values()).get(random.nextInt(1 + random.nextInt(empty.size())));
            if (host.freeMib() >= mib) {
                vms.put(demand.vm(), new RebalancePlan.Candidate(demand, host.id(), random.nextInt(mib << 20)));
            }
        }
        return vms;
    }
}
