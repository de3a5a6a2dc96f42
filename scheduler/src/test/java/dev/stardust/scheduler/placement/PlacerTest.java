package dev.stardust.scheduler.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.HostState;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Test;

final class PlacerTest {
    private static HostView host(String id, boolean alive, int memoryMib, int usedMib) {
        return new HostView(
                id,
                "node-" + id,
                alive ? HostState.ALIVE : HostState.DEAD,
                memoryMib,
                usedMib,
                0,
                List.of("kvm"),
                Map.of(),
                Set.of(),
                false,
                Map.of(),
                false,
                false,
                HostCpus.UNKNOWN);
    }

    private static PlacementRequest demand(String vm, int memoryMib) {
        return new PlacementRequest(
                vm,
                host -> memoryMib,
                "",
                "",
                "web",
                Set.of(),
                RunPolicy.NONE,
                Map.of(),
                Set.of(),
                any -> Optional.empty(),
                CpuNeed.NONE);
    }

    @Test
    void aVmGoesOnlyWhereItsHypervisorIs() {
        HostView kvm = host("a", true, 1000, 0);
        HostView both = new HostView(
                "b",
                "node-b",
                HostState.ALIVE,
                100,
                50,
                0,
                List.of("kvm", "qemu"),
                Map.of(),
                Set.of(),
                false,
                Map.of(),
                false,
                false,
                HostCpus.UNKNOWN);
        PlacementRequest demand = new PlacementRequest(
                "x",
                host -> 10,
                "",
                "qemu",
                "",
                Set.of(),
                RunPolicy.NONE,
                Map.of(),
                Set.of(),
                any -> Optional.empty(),
                CpuNeed.NONE);
        assertEquals(List.of(new Decision.Placed(demand, "b")), Placer.place(List.of(kvm, both), List.of(demand)));
        Decision.Refused refused =
                (Decision.Refused) Placer.place(List.of(kvm), List.of(demand)).get(0);
        assertEquals("cannot place x: node-a lacks the hypervisor qemu (available: kvm)", refused.message());
    }

    @Test
    void sixVmsOfOneGroupSpreadTwoToAHost() {
        List<HostView> hosts = List.of(host("a", true, 4096, 0), host("b", true, 8192, 0), host("c", true, 4096, 0));
        List<PlacementRequest> demands = new ArrayList<>();
        for (int i = 0; i < 6; i++) {
            demands.add(demand("vm-" + i, 128));
        }
        Map<String, Integer> count = new HashMap<>();
        for (Decision d : Placer.place(hosts, demands)) {
            count.merge(((Decision.Placed) d).hostId(), 1, Integer::sum);
        }
        assertEquals(Map.of("a", 2, "b", 2, "c", 2), count);
    }

    @Test
    void aDeadHostGetsNothing() {
        List<HostView> hosts = List.of(host("a", false, 4096, 0), host("b", true, 256, 0));
        PlacementRequest demand = demand("x", 128);
        assertEquals(List.of(new Decision.Placed(demand, "b")), Placer.place(hosts, List.of(demand)));
    }

    @Test
    void aRefusalNamesEveryHostAndItsReason() {
        List<HostView> hosts = List.of(host("a", false, 4096, 0), host("b", true, 256, 200));
        Decision.Refused refused = (Decision.Refused)
                Placer.place(hosts, List.of(demand("x", 128))).get(0);
        assertEquals(
                "cannot place x: node-a " + HostState.DEAD.words()
                        + "; node-b has 56 MiB free of 256, but 128 MiB is needed including overhead",
                refused.message());
    }

    @Test
    void vmLargerThanEveryHostGetsAdviceToReduceMemory() {
        Decision.Refused refused =
                (Decision.Refused) Placer.place(List.of(host("a", true, 4096, 4000)), List.of(demand("x", 8192)))
                        .get(0);
        assertEquals(
                "cannot place x: node-a has only 4096 MiB for VMs in total, but 8192 MiB is needed"
                        + " including overhead: give the VM less memory",
                refused.message());
    }

    @Test
    void aPinnedVmGoesToItsHostOrNowhere() {
        List<HostView> hosts = List.of(host("a", true, 4096, 0), host("b", true, 4096, 4000));
        PlacementRequest pinned = new PlacementRequest(
                "x",
                host -> 50,
                "node-b",
                "",
                "",
                Set.of(),
                RunPolicy.NONE,
                Map.of(),
                Set.of(),
                any -> Optional.empty(),
                CpuNeed.NONE);
        assertEquals(List.of(new Decision.Placed(pinned, "b")), Placer.place(hosts, List.of(pinned)));
        assertTrue(
                Placer.place(
                                        hosts,
                                        List.of(new PlacementRequest(
                                                "x",
                                                host -> 500,
                                                "node-b",
                                                "",
                                                "",
                                                Set.of(),
                                                RunPolicy.NONE,
                                                Map.of(),
                                                Set.of(),
                                                any -> Optional.empty(),
                                                CpuNeed.NONE)))
                                .get(0)
                        instanceof Decision.Refused);
    }

    @Property(seed = "1")
    void neverOvercommitsAHost(
            @ForAll @Size(min = 1, max = 6) List<@IntRange(min = 0, max = 2000) Integer> capacities,
            @ForAll @Size(max = 40) List<@IntRange(min = 1, max = 700) Integer> sizes) {
        List<HostView> hosts = new ArrayList<>();
        for (int i = 0; i < capacities.size(); i++) {
            hosts.add(host("h" + i, true, capacities.get(i), 0));
        }
        List<PlacementRequest> demands = new ArrayList<>();
        for (int i = 0; i < sizes.size(); i++) {
            demands.add(demand("vm-" + i, sizes.get(i)));
        }
        int[] used = new int[capacities.size()];
        int smallest = Integer.MAX_VALUE;
        for (Decision d : Placer.place(hosts, demands)) {
            if (d instanceof Decision.Placed p) {
                used[Integer.parseInt(p.hostId().substring(1))] +=
                        p.demand().mibOn().applyAsInt("");
            } else if (d instanceof Decision.Refused r) {
                smallest = Math.min(smallest, r.demand().mibOn().applyAsInt(""));
            }
        }
        for (int i = 0; i < used.length; i++) {
            assertTrue(used[i] <= capacities.get(i));
            assertTrue(smallest > capacities.get(i) - used[i], "a refused VM would have fitted");
        }
    }

    private static List<String> placedBy(String... placements) {
        List<HostView> hosts = Stream.of("a", "b", "c")
                .map(id -> new HostView(
                        id,
                        id,
                        HostState.ALIVE,
                        1000,
                        id.equals("a") ? 0 : 500,
                        0,
                        List.of("kvm"),
                        Map.of(),
                        Set.of(),
                        false,
                        Map.of("is", id),
                        false,
                        false,
                        HostCpus.UNKNOWN))
                .toList();
        List<PlacementRequest> demands = new ArrayList<>();
        for (String placement : placements) {
            RunPolicy rules = DeploymentSpec.parse(
                            "d.yaml", "{name: d, vms: [{name: x, placement: {" + placement + "}}]}")
                    .vms()
                    .get(0)
                    .rules();
            demands.add(new PlacementRequest(
                    "vm" + demands.size(),
                    host -> 200,
                    "",
                    "",
                    rules.apart() ? "web" : "",
                    Set.of(),
                    rules,
                    Map.of(),
                    Set.of(),
                    any -> Optional.empty(),
                    CpuNeed.NONE));
        }
        return Placer.place(hosts, demands).stream()
                .map(one -> one instanceof Decision.Placed placed ? placed.hostId() : "none")
                .toList();
    }

    @Test
    void requiredLabelsAreStrictAndPreferredLabelsAreNot() {
        assertEquals(List.of("c", "c", "none"), placedBy("require: {is: c}", "require: {is: c}", "require: {is: c}"));
        assertEquals(List.of("c", "c", "a"), placedBy("prefer: {is: c}", "prefer: {is: c}", "prefer: {is: c}"));
    }

    @Test
    void vmsAreKeptTogetherOrApart() {
        assertEquals(List.of("b", "b"), placedBy("require: {is: b}", "with: vm0"));
        assertEquals(
                List.of("a", "b", "c", "none"), placedBy("apart: true", "apart: true", "apart: true", "apart: true"));
    }
}
