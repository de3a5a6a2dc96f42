package dev.stardust.ops.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.scheduler.move.SurgePolicy;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.RunView;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What a drain reports about a container that has moved behind an extra replica, after two earlier restarts. */
class DrainedVmsTest {
    private static ClusterState state() {
        VmSpec spec = DeploymentSpec.parse(
                        "f", "{name: shop, vms: [{name: web, updateConfig: {surge: 1, deadlineS: 600}}]}")
                .vms()
                .get(0);
        ResolvedSpec container = ResolvedSpec.of(spec, ClusterState.EMPTY, null).toBuilder()
                .hypervisor(Hypervisor.CONTAINER)
                .workload(DeploymentSpec.parse(
                                "f", "{name: shop, vms: [{name: web, image: box, health: {command: [ok]}}]}")
                        .vms()
                        .get(0)
                        .workload())
                .build();
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        List<Op> entries = List.of(
                Kind.HOSTS.put("b", new HostEntry("b", address, 1024, 2, null, false, HostEntry.LEVEL)),
                Kind.VMS.put("web", VmEntry.of(spec, container, "shop", "")));
        return ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("test", List.of(), entries)).state());
    }

    @ParameterizedTest
    @CsvSource({
        "running, healthy,   2, false, ,        9000, passes",
        "running, healthy,   3, false, ,        9000, fails",
        "running, healthy,   1, true,  ,        9000, fails",
        "running, starting,  2, false, ,        1,    waits",
        "running, starting,  2, false, ,        9000, fails",
        "running, unhealthy, 2, false, ,        1,    fails",
        "stopped, '',        2, false, ,        1,    fails",
        "stopped, '',        2, false, REQUEST, 1,    passes"
    })
    void aContainerMustBecomeHealthyWithoutACrash(
            String vmState,
            String health,
            int restarts,
            boolean crashed,
            StopCause.Kind stop,
            long ageS,
            String expected) {
        ClusterState state = state();
        long sinceMs = System.currentTimeMillis() - ageS * 1_000;
        boolean runs = vmState.equals("running");
        VmView view = new VmView(
                        "web",
                        vmState,
                        "",
                        2,
                        sinceMs,
                        "",
                        0,
                        "",
                        new GuestView(true, health),
                        runs ? null : 0,
                        runs,
                        restarts)
                .withRun(new RunView(sinceMs, stop, crashed ? new RunView.Crash("code 1", 1, 1) : null, 0));
        assertEquals(
                expected,
                DrainedVms.gate(state, new SurgePolicy(state), new DrainedVms.Running("web", 2), false)
                        .observe(view, 0)
                        .map(result -> result.ok() ? "passes" : "fails")
                        .orElse("waits"));
    }
}
