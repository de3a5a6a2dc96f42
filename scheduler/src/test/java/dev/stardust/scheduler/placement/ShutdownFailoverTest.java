package dev.stardust.scheduler.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ReplicaEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.ShutdownEntry;
import dev.stardust.vm.state.VmEntry;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** Tests which VMs {@link FailoverPlan} takes from a host that was shut down. */
final class ShutdownFailoverTest {
    private static final Placement PLACE = new Placement("source", 1);
    private static final String MANIFEST = "ab".repeat(32);
    private static final Op STOPPED = shutdown(true);
    private static final ResolvedSpec REPLICATED = spec("replicated", false, "replicated");

    private static Op shutdown(boolean stopped, String... sleeping) {
        return Kind.SHUTDOWNS.put("source", new ShutdownEntry(true, stopped, List.of(sleeping)));
    }

    private static ResolvedSpec spec(String name, boolean readOnly, String durability) {
        List<ResolvedSpec.Disk> disks = List.of(new ResolvedSpec.Disk(MANIFEST, readOnly, DiskLimit.NONE));
        MachineOptions extras = MachineOptions.builder().durability(durability).build();
        return ResolvedSpec.builder()
                .name(name)
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(disks)
                .networks(List.of())
                .extras(extras)
                .spread("")
                .hypervisor(Hypervisor.AUTO)
                .build();
    }

    private static KvState state(Op... changes) {
        List<Op> ops = new ArrayList<>(List.of(
                host("source"),
                host("target"),
                Kind.ALIVE.put("target", "boot"),
                Kind.REPLICAS.put(DiskReplicas.name(REPLICATED, 0), ReplicaEntry.of("source", MANIFEST))));
        RunPolicy always = RunPolicy.builder()
                .restart(RunPolicy.Restart.ALWAYS)
                .fromImage(true)
                .build();
        for (ResolvedSpec vm : List.of(REPLICATED, spec("local", false, null), spec("read-only", true, null))) {
            ops.add(Kind.VMS.put(vm.name(), VmEntry.builder().spec(vm).build().under(always)));
            ops.add(Kind.PLACEMENTS.put(vm.name(), PLACE));
            ops.add(Kind.GUARDS.put(vm.name(), new GuardEntry(PLACE, false)));
        }
        return KvState.EMPTY
                .apply(1, 1, new Txn("all", List.of(), ops))
                .state()
                .apply(1, 2, new Txn("changes", List.of(), List.of(changes)))
                .state();
    }

    private static Op host(String name) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return Kind.HOSTS.put(name, new HostEntry(name, address, 4096, 2, null, false, HostEntry.LEVEL));
    }

    private static Set<String> failingOver(Op... changes) {
        return FailoverPlan.of(ClusterState.of(state(changes)), Instant.EPOCH).stream()
                .filter(step -> step.to().equals("target"))
                .map(FailoverPlan.Step::vm)
                .collect(Collectors.toSet());
    }

    @Test
    void onlyVmsThatLoseNothingFailOverAndOnlyAfterTheNodeHasStopped() {
        assertEquals(Set.of(), failingOver(STOPPED, Kind.ALIVE.put("source", "boot")));
        assertEquals(Set.of("replicated", "read-only"), failingOver(STOPPED));
        assertEquals(Set.of("replicated", "read-only", "local"), failingOver(Kind.FENCED.put("source", true)));
    }

    @Test
    void aHostThatDiesDuringItsShutdownMustBeFencedAndKeepsItsLocalDisks() {
        assertEquals(Set.of(), failingOver(shutdown(false)));
        assertEquals(Set.of("replicated", "read-only"), failingOver(shutdown(false), Kind.FENCED.put("source", true)));
    }

    @Test
    void aSleepingVmStaysWithItsMemory() {
        assertEquals(Set.of("read-only"), failingOver(shutdown(true, "replicated")));
    }

    @Test
    void aVmWithoutAReplicaStaysWithItsDisks() {
        assertEquals(Set.of("read-only"), failingOver(STOPPED, Kind.REPLICAS.delete(DiskReplicas.name(REPLICATED, 0))));
    }

    @Test
    void cancellingTheShutdownStopsAPlannedFailover() {
        ClusterState state = ClusterState.of(state(STOPPED));
        Change<?> failover = FailoverPlan.change(state, FailoverPlan.of(state, Instant.EPOCH), 1);
        KvState cancelled = state(STOPPED)
                .apply(1, 3, new Txn("ready", List.of(), List.of(Kind.SHUTDOWNS.delete("source"))))
                .state();
        Txn txn = new Txn("failover", failover.when(), failover.then());
        assertFalse(ClusterState.of(state(STOPPED).apply(1, 4, txn).state()).isOn("replicated", "source"));
        assertFalse(ClusterState.of(cancelled.apply(1, 4, txn).state()).isOn("replicated", "target"));
    }
}
