package dev.stardust.scheduler.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

final class FailoverPlanTest {
    private static final Placement PLACE = new Placement("source", 1);

    /**
     * Returns the failover host of a VM whose host died during a migration. {@code target} is the state of the
     * migration's target.
     */
    private static String heir(Op... target) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name("web")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .spread("")
                .hypervisor(Hypervisor.AUTO)
                .build();
        RunPolicy always = RunPolicy.builder()
                .restart(RunPolicy.Restart.ALWAYS)
                .from(RunPolicy.Origin.IMAGE)
                .build();
        List<Op> ops = new ArrayList<>(List.of(
                host("source"),
                Kind.FENCED.put("source", true),
                host("third"),
                Kind.ALIVE.put("third", "boot"),
                Kind.VMS.put("web", VmEntry.builder().spec(spec).rules(always).build()),
                Kind.PLACEMENTS.put("web", PLACE),
                Kind.GUARDS.put("web", new GuardEntry(PLACE, false)),
                Kind.MIGRATIONS.put("web", new MoveEntry("m1", "target", "open"))));
        ops.addAll(List.of(target));
        KvState state =
                KvState.EMPTY.apply(1, 1, new Txn("all", List.of(), ops)).state();
        return FailoverPlan.of(ClusterState.of(state), Instant.EPOCH).get(0).to();
    }

    private static Op host(String name) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return Kind.HOSTS.put(name, new HostEntry(name, address, 1024, 2, null, false, HostEntry.LEVEL));
    }

    @Test
    void aVmWaitsWhileTheTargetOfItsMigrationMayRunIt() {
        assertEquals("", heir(host("target"), Kind.ALIVE.put("target", "boot"), Kind.FENCED.put("target", true)));
        assertEquals("", heir(host("target"), Kind.FENCED.put("target", false)), "no timer has ended its worker");
    }

    @Test
    void aVmIsStartedElsewhereOnceThatTargetIsFencedOrRemoved() {
        assertEquals("third", heir(host("target"), Kind.FENCED.put("target", true)));
        assertEquals("third", heir());
    }
}
