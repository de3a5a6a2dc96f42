package dev.stardust.scheduler.rollout;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Quota;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class PersistentMemoryPlanTest {
    private KvState state = KvState.EMPTY;

    private void write(List<Op> ops) {
        state = state.apply(1, state.index() + 1, new Txn("t" + state.index(), List.of(), ops))
                .state();
    }

    private void host(String name, int level, String system) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        write(List.of(
                Kind.HOSTS.put(
                        name,
                        new HostEntry(
                                name, address, 4096, 2, null, false, 2, true, level, Map.of(), null, system, null, null,
                                null, null, null)),
                Kind.ALIVE.put(name, "boot")));
    }

    /** Returns a VM with 256 MiB of RAM. With a max of 0 it has no persistent memory. */
    private static VmEntry vm(int maxMib) {
        PersistentMemory memory =
                maxMib == 0 ? null : new PersistentMemory(1, maxMib, maxMib - 1, false, 30, false, null);
        MachineOptions extras =
                MachineOptions.builder().persistentMemory(memory).build();
        return VmEntry.builder()
                .spec(ResolvedSpec.builder()
                        .name("x")
                        .memoryMib(256)
                        .cpus(Cpus.ONE)
                        .boot(Boot.TEST_GUEST)
                        .disks(List.of())
                        .networks(List.of())
                        .extras(extras)
                        .hypervisor(Hypervisor.AUTO)
                        .build())
                .deployment("d")
                .build();
    }

    private VmChange deploy(int maxMib) {
        DeploymentPlan plan =
                DeploymentPlan.of(ClusterState.of(state), "d", List.of(vm(maxMib)), DeployOptions.CAREFUL);
        write(plan.change(plan.rollout("r")).then());
        return plan.changes().get(0);
    }

    private void assertRefused(int maxMib, String cause) {
        String message =
                assertThrows(ClusterException.class, () -> deploy(maxMib)).getMessage();
        assertTrue(message.contains(cause), message);
    }

    @Test
    void onlyARestoreLowersTheMax() {
        host("a", HostEntry.LEVEL, null);
        deploy(64);
        assertRefused(63, "cannot shrink");
        assertRefused(0, "cannot remove");
        assertEquals(List.of("persistentMemory"), deploy(65).differences());
        assertDoesNotThrow(
                () -> DeploymentPlan.of(ClusterState.of(state), "", List.of(vm(32)), DeployOptions.back("x")));
    }

    @Test
    void onlyLinuxHostsAreChosen() {
        host("a", HostEntry.LEVEL, "macos");
        assertRefused(64, "requires a Linux host");
        host("b", HostEntry.LEVEL, null);
        assertEquals("b", deploy(64).host());
    }

    @Test
    void anExistingVmNeedsAnId() {
        host("a", HostEntry.LEVEL, null);
        deploy(0);
        VmEntry stored = ClusterState.of(state).vms().values().iterator().next();
        Op withoutId =
                Kind.VMS.put(stored.spec().name(), stored.with(stored.spec().withId(null)));
        state = state.apply(1, state.index() + 1, new Txn("old", List.of(), List.of(withoutId)))
                .state();
        assertRefused(64, "without the id");
    }

    @Test
    void theQuotaCountsSizeAndReserve() {
        host("a", HostEntry.LEVEL, null);
        write(List.of(Kind.QUOTAS.put("d", new Quota(0, 320))));
        assertRefused(65, "321 MiB");
        assertEquals(VmChange.Kind.NEW, deploy(64).kind());
    }
}
